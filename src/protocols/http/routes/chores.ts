import * as z from 'zod';
import { isServerId } from '../../../base/address.ts';
import { FsError } from '../../../base/errno.ts';
import { OWNER_ID_MAX } from '../../../base/limits.ts';
import { PATH_LENGTH_MAX } from '../../../core/rules/limits.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import type { HttpMethod, HttpReply, HttpRequest, HttpRoute } from '../../../ports/http.ts';
import { type Chores, type PeopleChores, QUOTA_TYPES, type QuotaChores } from '../chores.ts';
import type { GatewayContext } from '../context.ts';
import { GatewayError } from '../errors.ts';
import { onlyInPresent } from '../past.ts';
import { flagOf, json, numberOf } from '../replies.ts';
import { jsonBody } from './change.ts';
import { requireAdministrator } from './overview.ts';

/** The routes for a person's own tokens, and for the chores of an administrator. */

const PEOPLE_DEFAULT = 50;
const PEOPLE_MAX = 1_000;

const NO_LOGINS =
  'this gateway has no logins, so it has no tokens, and changes no people or quotas; use the commands on a server, or run: ringfs gateway enable';

interface Call {
  readonly context: GatewayContext;
  readonly request: HttpRequest;
  /** Undefined at a gateway without logins. */
  readonly login: Login | undefined;
}

type Route = readonly [method: HttpMethod, path: string, answer: (call: Call) => Promise<object>];

const word = (what: string) => {
  const error = `${what} has up to 63 letters from a to z, digits, dots, hyphens and underscores, and begins with a letter or a digit`;
  return z.string({ error }).refine(isServerId, { error });
};
const whole = (what: string, min = 0, max = Number.MAX_SAFE_INTEGER) =>
  z
    .int({ error: `${what} must be a whole number from ${min} to ${max}` })
    .min(min)
    .max(max);
const path = (what: string) =>
  z
    .string({ error: `${what} is a path from the top, such as /home/alice` })
    .startsWith('/')
    .max(PATH_LENGTH_MAX);
const force = z.boolean({ error: 'force must be true or false' }).optional();

const NAME = word('a name');
const KEY_ID = z.string({ error: 'id must have 32 hexadecimal digits' }).regex(/^[0-9a-f]{32}$/);
const NEW_TOKEN = z.strictObject({ label: word('a label') });
const NEW_PERSON = z.strictObject({
  name: NAME,
  uid: whole('a user number', 1, OWNER_ID_MAX).optional(),
  gid: whole('a group number', 1, OWNER_ID_MAX).optional(),
  home: path('a home').optional(),
  quota: whole('a quota').optional(),
  force,
});
const QUOTA_TYPE = z.enum(QUOTA_TYPES, { error: `type must be one of: ${QUOTA_TYPES.join(', ')}` });
const QUOTA_ID = z
  .string({ error: 'id and after must be whole numbers' })
  .regex(/^\d{1,15}$/)
  .transform(Number);
const OWNER = z.string({ error: 'name the user or the group, or give its id' }).regex(/^\P{Cc}{1,256}$/u);
const LIMITS = z
  .strictObject({
    bytes: whole('a limit of bytes').nullable().optional(),
    files: whole('a limit of files').nullable().optional(),
    force,
  })
  .refine(({ bytes, files }) => bytes !== undefined || files !== undefined, {
    error: 'name a limit of space or of files',
  });

/** Throws BAD_REQUEST. */
function parsed<T>(schema: z.ZodType<T>, value: unknown): T {
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  throw new GatewayError('BAD_REQUEST', result.error.issues[0]!.message);
}

/** A change needs a person whom the leader can judge, and the audit log can name. */
function loginOf({ login }: Call): Login {
  if (login === undefined) throw new FsError('EOPNOTSUPP', NO_LOGINS);
  return login;
}

/** The own name, or for an administrator that of `?name=`. */
function holderOf(call: Call): string {
  const name = call.request.query['name'] ?? loginOf(call).name;
  if (name !== call.login?.name) requireAdministrator(call.context);
  return parsed(NAME, name);
}

const tokenRoutes = (people: PeopleChores): Route[] => [
  ['GET', '/v1/tokens', (call) => people.credentials(call.login, holderOf(call))],
  [
    'POST',
    '/v1/tokens',
    async (call) =>
      people.addToken(loginOf(call), holderOf(call), parsed(NEW_TOKEN, await jsonBody(call.request)).label),
  ],
  [
    'DELETE',
    '/v1/tokens',
    (call) =>
      people.revokeCredential(loginOf(call), holderOf(call), parsed(KEY_ID, call.request.query['id'])),
  ],
];

const peopleRoutes = (people: PeopleChores): Route[] => [
  [
    'GET',
    '/v1/people',
    ({ request: { query } }) =>
      people.list({
        search: query['search'] ?? '',
        after: query['after'] ?? '',
        limit: numberOf(query['limit'], 'limit', PEOPLE_DEFAULT, PEOPLE_MAX),
      }),
  ],
  [
    'POST',
    '/v1/people',
    async (call) => people.add(loginOf(call), parsed(NEW_PERSON, await jsonBody(call.request))),
  ],
  ['GET', '/v1/people/', ({ request }) => people.show(parsed(NAME, request.rest), request.signal)],
  [
    'DELETE',
    '/v1/people/',
    (call) => {
      const { rest, query } = call.request;
      // A misspelt dryRun must not revoke.
      const unknown = Object.keys(query).find((key) => key !== 'person' && key !== 'dryRun');
      if (unknown !== undefined) throw new GatewayError('BAD_REQUEST', `there is no parameter ${unknown}`);
      const how = {
        isOfPerson: flagOf(query['person'], 'person'),
        dryRun: flagOf(query['dryRun'], 'dryRun'),
      };
      return people.revoke(loginOf(call), parsed(NAME, rest), how);
    },
  ],
];

function subjectOf({ query }: HttpRequest): Parameters<QuotaChores['set']>[1] {
  if (query['type'] === 'default') return { type: 'default' };
  const type = parsed(QUOTA_TYPE, query['type']);
  if (query['id'] !== undefined) return { type, id: parsed(QUOTA_ID, query['id']) };
  return { type, name: parsed(type === 'directory' ? path('a folder') : OWNER, query['name']) };
}

const quotaRoutes = (quotas: QuotaChores): Route[] => [
  [
    'GET',
    '/v1/quotas',
    ({ request: { query, signal } }) =>
      quotas.list(parsed(QUOTA_TYPE, query['type']), parsed(QUOTA_ID.optional(), query['after']), signal),
  ],
  [
    'PUT',
    '/v1/quotas',
    async (call) => {
      const { request } = call;
      return quotas.set(
        loginOf(call),
        subjectOf(request),
        parsed(LIMITS, await jsonBody(request)),
        request.signal,
      );
    },
  ],
  [
    'DELETE',
    '/v1/quotas',
    (call) =>
      quotas.set(loginOf(call), subjectOf(call.request), { bytes: null, files: null }, call.request.signal),
  ],
];

/** `contextOf` checks the login. */
export function choreRoutes(
  chores: Chores,
  contextOf: (request: HttpRequest) => Promise<GatewayContext>,
): HttpRoute[] {
  const served = ([method, path, answer]: Route, check?: (context: GatewayContext) => void): HttpRoute => {
    const handler = onlyInPresent(async (context, request): Promise<HttpReply> => {
      check?.(context);
      const { name, keyId = '' } = context.login ?? {};
      const login = name === undefined ? undefined : { name, keyId, remote: request.remote };
      return json(method === 'POST' ? 201 : 200, await answer({ context, request, login }));
    });
    // These routes change no file, so a person who may only read has her tokens too.
    const handle = async (request: HttpRequest): Promise<HttpReply> =>
      handler(await contextOf({ ...request, method: 'GET' }), request);
    return { path, methods: [method], handle };
  };
  const ofAdministrators: Route[] = [
    ...peopleRoutes(chores.people),
    ...quotaRoutes(chores.quotas),
    ['GET', '/v1/sessions', () => chores.sessions()],
    ['GET', '/v1/alerts', () => chores.alerts()],
  ];
  return [
    ...tokenRoutes(chores.people).map((route) => served(route)),
    ...ofAdministrators.map((route) => served(route, requireAdministrator)),
  ];
}
