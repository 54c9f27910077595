version: v2
modules:
  - path: proto
lint:
  use: [STANDARD]
  # Kubernetes fixes the names of these packages.
  ignore: [proto/ringfs/kubernetes]
  except: [RPC_REQUEST_STANDARD_NAME, RPC_RESPONSE_STANDARD_NAME, RPC_REQUEST_RESPONSE_UNIQUE, SERVICE_SUFFIX]
