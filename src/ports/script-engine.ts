/** A value that passes between a script and its host. Texts have one character for each byte. */
export type ScriptValue =
  | null
  | number
  | bigint
  | Uint8Array
  | { readonly ok: string }
  | { readonly err: string }
  | readonly ScriptValue[];

export interface Script {
  readonly source: Uint8Array;
  /** Its name in error messages. */
  readonly name: string;
}

export interface ScriptCall {
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** Answers `redis.call` and `redis.pcall`. Never rejects. */
  command(words: readonly Uint8Array[]): Promise<ScriptValue>;
}

/** A script has used up its time or its memory, and was ended wherever it was. */
export class ScriptStopped extends Error {
  override readonly name = 'ScriptStopped';
}

/** Runs Lua scripts of Redis clients, one at a time. A script reaches nothing but `command`. */
export interface ScriptEngine {
  /** SHA-1 in hex, by which clients name a script. */
  digest(source: Uint8Array): string;
  /** The syntax error of a script; undefined if it has none. Throws ScriptStopped. */
  check(source: Uint8Array): Promise<string | undefined>;
  /** An error of the script is returned as `err`. Throws ScriptStopped. */
  run(script: Script, call: ScriptCall): Promise<ScriptValue>;
}
