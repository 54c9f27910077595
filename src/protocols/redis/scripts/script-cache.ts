import { toBinary } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Script, ScriptEngine } from '../../../ports/script-engine.ts';
import { SCRIPT_BYTES_MAX, SCRIPT_CACHE_BYTES_MAX } from '../limits.ts';
import { ReplyError } from '../resp/reply.ts';

export interface KnownScript extends Script {
  /** False if its first line has the flag `no-writes`. */
  readonly writes: boolean;
}

/** Memory of an entry beside its source. */
const ENTRY_BYTES = 512;
const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];

/** The scripts that this gateway knows, by their digests. Clients send a forgotten one again. */
export class ScriptCache {
  readonly engine: ScriptEngine;
  readonly #known = new LruMap<string, KnownScript>(
    SCRIPT_CACHE_BYTES_MAX,
    ({ source }) => source.length + ENTRY_BYTES,
  );

  constructor(engine: ScriptEngine) {
    this.engine = engine;
  }

  get size(): number {
    return this.#known.size;
  }

  find(digest: string): KnownScript | undefined {
    return this.#known.get(digest.toLowerCase());
  }

  /** Throws ReplyError, and ScriptStopped. */
  async load(text: Uint8Array): Promise<KnownScript> {
    if (text.length > SCRIPT_BYTES_MAX) {
      throw new ReplyError(`ERR a script has at most ${SCRIPT_BYTES_MAX} bytes`);
    }
    const name = this.engine.digest(text);
    const known = this.#known.get(name);
    if (known !== undefined) return known;
    const [shebang = ''] = /^#![^\n]*/.exec(toBinary(text)) ?? [];
    const writes = shebang === '' || !flagsOf(shebang).includes('no-writes');
    // A copy, because the argument shares the buffer of its whole request.
    const source = new Uint8Array(text.subarray(shebang.length));
    const error = await this.engine.check(source);
    if (error !== undefined) throw new ReplyError(`ERR Error compiling script (new function): ${error}`);
    const script = { name, source, writes };
    this.#known.set(name, script);
    return script;
  }

  clear(): void {
    this.#known.clear();
  }
}

/** The flags of a line such as `#!lua flags=no-writes`. Throws ReplyError. */
function flagsOf(shebang: string): string[] {
  const [engine, ...options] = shebang.trim().split(/\s+/);
  if (engine !== '#!lua') throw new ReplyError(`ERR Unexpected engine in script shebang: ${engine}`);
  return options.flatMap((option) => {
    if (!option.startsWith('flags=')) throw new ReplyError(`ERR Unknown lua shebang option: ${option}`);
    const flags = option.slice('flags='.length).split(',').filter(Boolean);
    const unknown = flags.find((flag) => !FLAGS.includes(flag));
    if (unknown !== undefined) throw new ReplyError(`ERR Unexpected flag in script shebang: ${unknown}`);
    return flags;
  });
}
