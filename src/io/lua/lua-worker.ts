/** The thread that runs scripts: Lua 5.1 as Redis has it, compiled to WebAssembly. */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { load, type ReplyValue } from 'lua-redis-wasm';
import { defined } from '../../base/assert.ts';
import type { ScriptValue } from '../../ports/script-engine.ts';
import { CHECK, RUN } from './lua-frame.ts';
import type { Job, Report, WorkerData } from './lua-messages.ts';

/** Bytes of the reply of a script. */
const REPLY_BYTES_MAX = 16 * 2 ** 20;
/** Instructions cannot be the limit, because one call of `string.find` may take hours. */
const UNLIMITED_FUEL = 2 ** 32 - 1;

const { answers, answered } = workerData as WorkerData;
const parent = defined(parentPort ?? undefined, 'this module runs as a worker');
const report = (message: Report): void => parent.postMessage(message);
const buffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

function toLua(value: ScriptValue): ReplyValue {
  if (value instanceof Uint8Array) return buffer(value);
  if (value === null || typeof value !== 'object') return value;
  if ('ok' in value) return { ok: Buffer.from(value.ok, 'latin1') };
  return 'err' in value ? { err: Buffer.from(value.err, 'latin1') } : value.map(toLua);
}

function fromLua(value: ReplyValue): ScriptValue {
  if (Array.isArray(value)) return value.map(fromLua);
  if (typeof value === 'boolean') return value ? 1 : null;
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return value;
  if ('ok' in value) return { ok: value.ok.toString('latin1') };
  if (!('err' in value)) throw new TypeError('the frame lets no RESP3 type pass');
  const text = value.err.toString('latin1');
  return { err: value.code === undefined ? text : `${value.code.toString('latin1')} ${text}` };
}

/** Blocks this thread until the gateway has answered. */
function command(words: Buffer[]): ReplyValue {
  Atomics.store(answered, 0, 0);
  report({ type: 'command', words });
  // The wake-up of the previous answer may come late.
  while (Atomics.load(answered, 0) === 0) Atomics.wait(answered, 0, 0);
  return toLua(receiveMessageOnPort(answers)?.message as ScriptValue);
}

// The engine prints a line when it gives up. That would end up between the lines of the log.
console.error = () => undefined;

const engine = (
  await load({
    profile: 'redis-7.4',
    limits: { maxFuel: UNLIMITED_FUEL, maxReplyBytes: REPLY_BYTES_MAX },
    redisProps: {
      REDIS_VERSION: { value: '7.4.0' },
      REDIS_VERSION_NUM: { value: 0x070400 },
      replicate_commands: { returns: true },
    },
  })
).create({ redisCall: command, redisPcall: command, log: () => undefined });

function execute(job: Job): ReplyValue {
  if (job.type === 'check') return engine.evalWithArgs(CHECK, [], [buffer(job.source)]);
  const { source, name } = job.script;
  return engine.evalWithArgs(RUN, job.keys.map(buffer), [...job.args.map(buffer), buffer(source), name]);
}

parent.on('message', (job: Job) => {
  try {
    report({ type: 'done', value: fromLua(execute(job)) });
  } catch (thrown) {
    report({ type: 'broken', reason: String(thrown) });
  }
});
report({ type: 'ready' });
