import { bulk, type Reply, ReplyMap } from '../resp/reply.ts';
import { type KeyPositions, NO_KEYS } from './command.ts';
import { COMMANDS, type Command } from './table.ts';

/**
 * The reply of COMMAND, with the ten fields of Redis 7. Cluster clients and proxies find the keys
 * of a command with it.
 */
export const commandInfo = (): Reply[] => [...COMMANDS.values()].map(infoOf);

function infoOf(entry: Command): Reply {
  const keys = entry.kind === 'keys' ? entry.command.keys : NO_KEYS;
  const writes = (entry.kind === 'keys' || entry.kind === 'listing') && entry.command.writes;
  const { first, last, step } = keys === 'counted' ? NO_KEYS : keys;
  const flags = entry.kind === 'connection' ? ['fast'] : [writes ? 'write' : 'readonly'];
  const onData = writes ? '@write' : '@read';
  const category = entry.kind === 'connection' || entry.kind === 'transaction' ? `@${entry.kind}` : onData;
  return [
    bulk(entry.name.toLowerCase()),
    entry.command.arity,
    keys === 'counted' ? [...flags, 'movablekeys'] : flags,
    ...(step === 0 ? [0, 0, 0] : [first + 1, last < 0 ? last : last + 1, step]),
    [keys === 'counted' || entry.name === 'SCRIPT' ? '@scripting' : category],
    // Tips for cluster clients.
    [],
    keys === NO_KEYS ? [] : [keySpecification(keys, writes)],
    // Subcommands.
    [],
  ];
}

/** https://redis.io/docs/latest/develop/reference/key-specs/ */
function keySpecification(keys: KeyPositions, writes: boolean): Reply {
  const search = (type: string, spec: Record<string, Reply>): Reply =>
    map({ type: bulk(type), spec: map(spec) });
  return map({
    flags: writes ? ['RW', 'access', 'update'] : ['RO', 'access'],
    begin_search: search('index', { index: keys === 'counted' ? 2 : keys.first + 1 }),
    find_keys:
      keys === 'counted'
        ? search('keynum', { keynumidx: 0, firstkey: 1, keystep: 1 })
        : search('range', {
            lastkey: keys.last < 0 ? -1 : keys.last - keys.first,
            keystep: keys.step,
            limit: 0,
          }),
  });
}

const map = (fields: Readonly<Record<string, Reply>>): ReplyMap =>
  new ReplyMap(Object.entries(fields).map(([name, value]) => [bulk(name), value]));
