version: v2
plugins:
  - local: protoc-gen-ts_proto
    out: src/gen
    opt:
      - outputServices=grpc-js
      - outputClientImpl=false
      - exportCommonSymbols=false
      - env=both
      - forceLong=number
      - enumsAsLiterals=true
      - unrecognizedEnum=false
      - oneof=unions-value
      - esModuleInterop=true
      - importSuffix=.ts
      - outputJsonMethods=false
      - outputPartialMethods=false
      - useExactTypes=false
      - useOptionals=none
      - snakeToCamel=true
      - removeEnumPrefix=true
