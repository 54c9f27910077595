import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Authenticator } from '../authenticator.ts';
import { globMatcher } from '../glob.ts';
import { REDIS_VERSION } from '../info.ts';
import type { Login } from '../logins.ts';
import { bulk, type Protocol, type Reply, ReplyError, ReplyMap } from '../resp/reply.ts';
import { type Args, numberOf, syntaxError, textOf, wordOf } from './arguments.ts';
import { databaseOf } from './keys.ts';

/** The state of a connection that its commands read and change. */
export interface ConnectionState {
  readonly id: number;
  database: number;
  protocol: Protocol;
  name: Uint8Array;
  /** host:port of the client. */
  readonly peer: string;
  /** The client may do nothing without a password or a token. */
  readonly needsLogin: boolean;
  allowed: boolean;
  /** Undefined: the connection has the rights of the gateway. */
  login: Login<unknown> | undefined;
  /** The client accepts reads of an older state: READONLY. */
  readOnly: boolean;
  ended: boolean;
}

/** What a connection has at its start, and after RESET. */
export const initialState = ({ needsLogin }: Pick<ConnectionState, 'needsLogin'>) =>
  ({
    database: 0,
    protocol: 2,
    name: EMPTY_BYTES,
    allowed: !needsLogin,
    login: undefined,
    readOnly: false,
  }) as const;

/** What these commands tell about the server. */
export interface ServerFacts {
  readonly authenticator: Authenticator;
  /** Undefined: the gateway has no login for tokens. */
  readonly logIn:
    | ((name: string, token: string, peer: string) => Promise<Login<unknown> | undefined>)
    | undefined;
  /** Cluster time in milliseconds. */
  nowMs(): number;
  info(sections: readonly string[]): Promise<string>;
  readonly settings: Readonly<Record<string, string>>;
  /** Name, arity, flags, and positions of keys. */
  readonly commands: readonly Reply[];
}

/** A command that concerns only its connection, or the server. */
export interface ConnectionCommand {
  readonly arity: number;
  /** Allowed before the client has given a password. */
  readonly open?: boolean;
  run(state: ConnectionState, server: ServerFacts, args: Args): Reply | Promise<Reply>;
}

async function login(
  state: ConnectionState,
  server: ServerFacts,
  user: string,
  password: Uint8Array,
): Promise<void> {
  const isGateway = server.authenticator.required
    ? server.authenticator.check(user, password)
    : user === 'default' && !state.needsLogin;
  const found = isGateway ? undefined : await server.logIn?.(user, textOf(password), state.peer);
  if (!isGateway && found === undefined) {
    throw new ReplyError('WRONGPASS invalid username-password pair or user is disabled.');
  }
  state.allowed = true;
  state.login = found;
}

async function auth(state: ConnectionState, server: ServerFacts, args: Args): Promise<Reply> {
  if (args.length > 2) throw syntaxError();
  const [first = EMPTY_BYTES, second] = args;
  const user = second === undefined ? 'default' : textOf(first);
  if (!state.needsLogin && (server.logIn === undefined || user === 'default')) {
    throw new ReplyError(
      'ERR AUTH called without any password configured. Are you sure your configuration is correct?',
    );
  }
  await login(state, server, user, second ?? first);
  return 'OK';
}

async function hello(state: ConnectionState, server: ServerFacts, args: Args): Promise<Reply> {
  const protocol = args.length === 0 ? state.protocol : numberOf(args[0]);
  if (protocol !== 2 && protocol !== 3) throw new ReplyError('NOPROTO unsupported protocol version');
  let name: Uint8Array | undefined;
  for (let i = 1; i < args.length; i++) {
    const word = wordOf(args[i]);
    const [first, second] = [args[i + 1], args[i + 2]];
    if (word === 'AUTH' && first !== undefined && second !== undefined) {
      await login(state, server, textOf(first), second);
      i += 2;
    } else if (word === 'SETNAME' && first !== undefined) {
      name = first;
      i += 1;
    } else throw syntaxError();
  }
  if (!state.allowed) {
    throw new ReplyError(
      'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time',
    );
  }
  state.protocol = protocol;
  state.name = name ?? state.name;
  return new ReplyMap([
    [bulk('server'), bulk('redis')],
    [bulk('version'), bulk(REDIS_VERSION)],
    [bulk('proto'), protocol],
    [bulk('id'), state.id],
    [bulk('mode'), bulk('standalone')],
    [bulk('role'), bulk('master')],
    [bulk('modules'), []],
  ]);
}

function client(state: ConnectionState, _server: ServerFacts, args: Args): Reply {
  const word = wordOf(args[0]);
  switch (word) {
    case 'SETNAME':
      if (args.length !== 2) throw syntaxError();
      state.name = args[1] ?? EMPTY_BYTES;
      return 'OK';
    case 'GETNAME':
      return state.name.length === 0 ? null : state.name;
    case 'ID':
      return state.id;
    case 'INFO':
      return bulk(`id=${state.id} name=${textOf(state.name)} db=${state.database} resp=${state.protocol}\n`);
    case 'SETINFO':
    case 'NO-EVICT':
    case 'NO-TOUCH':
      return 'OK';
    default:
      throw new ReplyError(`ERR CLIENT ${word} is not supported`);
  }
}

function config(_state: ConnectionState, server: ServerFacts, args: Args): Reply {
  if (wordOf(args[0]) !== 'GET') {
    throw new ReplyError('ERR only CONFIG GET is supported; settings are flags of the ringfs gateway');
  }
  const wanted = args.slice(1).map(globMatcher);
  const settings = Object.entries(server.settings).filter(([name]) =>
    wanted.some((matches) => matches(bulk(name))),
  );
  return new ReplyMap(settings.map(([name, value]) => [bulk(name), bulk(value)]));
}

function command(_state: ConnectionState, server: ServerFacts, args: Args): Reply {
  const all = server.commands;
  const word = wordOf(args[0]);
  if (word === '' || (word === 'INFO' && args.length === 1)) return all;
  if (word === 'COUNT') return all.length;
  if (word === 'DOCS') return new ReplyMap([]);
  if (word !== 'INFO') throw new ReplyError(`ERR COMMAND ${word} is not supported`);
  const nameOf = (entry: Reply): string => textOf((entry as readonly Reply[])[0] as Uint8Array).toUpperCase();
  return args.slice(1).map((name) => all.find((entry) => nameOf(entry) === wordOf(name)) ?? null);
}

/** Seconds and microseconds. */
export const timeReply = (ms: number): Reply => [
  bulk(String(Math.floor(ms / 1000))),
  bulk(String((ms % 1000) * 1000)),
];

function change(state: ConnectionState, fields: Partial<ConnectionState>): Reply {
  Object.assign(state, fields);
  return 'OK';
}

export const CONNECTION: Readonly<Record<string, ConnectionCommand>> = {
  PING: { arity: -1, run: (_state, _server, [text]) => text ?? 'PONG' },
  ECHO: { arity: 2, run: (_state, _server, [text]) => text ?? null },
  SELECT: { arity: 2, run: (state, _server, [number]) => change(state, { database: databaseOf(number) }) },
  READONLY: { arity: 1, run: (state) => change(state, { readOnly: true }) },
  READWRITE: { arity: 1, run: (state) => change(state, { readOnly: false }) },
  AUTH: { arity: -2, open: true, run: auth },
  HELLO: { arity: -1, open: true, run: hello },
  QUIT: { arity: -1, open: true, run: (state) => change(state, { ended: true }) },
  CLIENT: { arity: -2, run: client },
  CONFIG: { arity: -2, run: config },
  COMMAND: { arity: -1, run: command },
  INFO: {
    arity: -1,
    run: async (_state, server, args) =>
      bulk(await server.info(args.map((arg) => wordOf(arg).toLowerCase()))),
  },
  TIME: { arity: 1, run: (_state, server) => timeReply(server.nowMs()) },
};
