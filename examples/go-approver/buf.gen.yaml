# Generates the stubs in api/. Run "buf generate" in this directory. go.mod pins the versions of both plugins.
version: v2
inputs:
  - directory: ../../protos
plugins:
  - local: [go, tool, protoc-gen-go]
    out: api
    opt: module=quorumseal.dev/api/v1
  - local: [go, tool, protoc-gen-go-grpc]
    out: api
    opt: module=quorumseal.dev/api/v1
