version: v2
plugins:
  - local: protoc-gen-ts_proto
    out: src/gen
    opt:
      - outputServices=grpc-js
      - outputClientImpl=grpc-js
      - env=both
      - forceLong=number
      - enumsAsLiterals=true
      - oneof=unions-value
      - esModuleInterop=true
      - importSuffix=.ts
      - outputJsonMethods=false
      - outputPartialMethods=false
      - useExactTypes=false
      - useOptionals=none
      - snakeToCamel=true
      - removeEnumPrefix=true
