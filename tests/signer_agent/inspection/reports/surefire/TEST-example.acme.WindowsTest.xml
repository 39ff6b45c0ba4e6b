<?xml version="1.0" encoding="UTF-8"?>
<testsuite xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:noNamespaceSchemaLocation="https://maven.apache.org/surefire/maven-surefire-plugin/xsd/surefire-test-report-3.0.xsd" version="3.0" name="example.acme.WindowsTest" time="0.021" tests="2" errors="0" skipped="2" failures="0">
  <properties/>
  <testcase name="readsRegistry" classname="example.acme.WindowsTest" time="0.0">
    <skipped message="Disabled on operating system: Linux"/>
  </testcase>
  <testcase name="usesDriveLetters" classname="example.acme.WindowsTest" time="0.0">
    <skipped message="Disabled on operating system: Linux"/>
  </testcase>
</testsuite>