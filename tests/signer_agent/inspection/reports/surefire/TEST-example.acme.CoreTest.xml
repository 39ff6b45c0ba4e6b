<?xml version="1.0" encoding="UTF-8"?>
<testsuite xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="https://maven.apache.org/surefire/maven-surefire-plugin/xsd/surefire-test-report-3.0.xsd" version="3.0" name="example.acme.CoreTest" time="0.077" tests="2" errors="0" skipped="0" failures="0">
  
  <testcase name="adds" classname="example.acme.CoreTest" time="0.021"/>
  <testcase name="subtracts" classname="example.acme.CoreTest" time="0.003"/>
</testsuite>