import { unless } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular, isSymlink } from '../../../../base/posix.ts';
import type { Names } from '../../../../client/files/history/past.ts';
import { requireAccess } from '../../../../client/files/person/tree-rights.ts';
import { listAll } from '../../../../client/vfs/listing.ts';
import { R_OK, X_OK } from '../../../../core/access/permission.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { GatewayError } from '../../errors.ts';
import { sightOfQuotas } from '../../quota-sight.ts';
import { streamed } from '../../replies.ts';
import { elementsOf, type XmlElement } from '../../xml.ts';
import type { Call } from '../call.ts';
import { DAV_LIST_ENTRIES, DAV_PROPERTIES_MAX } from '../limits.ts';
import { activeLocks } from '../locks/discovery.ts';
import type { Covering } from '../locks/lock-table.ts';
import { readAllProperties } from '../properties/dead.ts';
import {
  bare,
  type Facts,
  LISTED_PROPERTIES,
  LIVE_PROPERTIES,
  liveElement,
  QUOTA_PROPERTIES,
} from '../properties/live.ts';
import { ConditionError, documentEnd, documentStart, response, XML_HEADERS, xmlReply } from '../replies.ts';
import { depthOf, type Existing, existing, hrefOf, locate, locateTarget } from '../resource.ts';
import { childOf, dav, keyOf, readXml, xmlText } from '../xml.ts';

interface Query {
  readonly kind: 'allprop' | 'propname' | 'prop';
  /** The properties that the request names, by their keys. */
  readonly named: ReadonlyMap<string, XmlElement>;
}

/** PROPFIND: the properties of a resource, and with `Depth: 1` those of a folder's entries. */
export async function propfind(call: Call): Promise<HttpReply> {
  const depth = depthOf(call, '0', '1', 'infinity');
  const query = queryOf(await readXml(call.request, 'propfind'));
  const resource = existing(await locateTarget(call));
  const { attr, asked } = resource;
  if (isDirectory(attr) && depth === 'infinity') {
    throw new ConditionError('FORBIDDEN', 'use Depth 0 or 1', dav('propfind-finite-depth'));
  }
  const wantsSpace = QUOTA_PROPERTIES.some((property) => query.named.has(keyOf(property)));
  const space = wantsSpace ? await spaceAt(call, resource) : undefined;
  const covering = await call.locks.covering(call, resource);
  const facts = { names: asked, attr, space, locks: activeLocks(call, asked, covering) };
  const own = describe(query, facts, (await deadOf(call, query, [facts])).get(attr.ino));
  if (depth === '0' || !isDirectory(attr)) return xmlReply(207, 'multistatus', own);
  // A refusal must come before the status.
  await requireAccess(call.tree, attr.ino, attr.size === 0 ? R_OK : R_OK | X_OK, call.ctx.signal);
  const inherited = covering
    .filter(({ lock }) => lock.deep)
    .map(({ lock, levels }) => ({ lock, levels: levels + 1 }));
  const body = listing(own, members(call, query, resource, inherited));
  const place = await call.context.place('listings', call.ctx.signal);
  return { ...streamed(place, XML_HEADERS, body), status: 207 };
}

async function spaceAt(
  { context, tree, ctx, request }: Call,
  { attr, entry }: Existing,
): Promise<Facts['space']> {
  const directory = (isDirectory(attr) ? attr.ino : entry!.parent) as Ino;
  const { roomAt, usedBytes } = await sightOfQuotas(context, directory, request.signal);
  const { totalBytes, availableBytes } = await tree.files.statfs(ctx, roomAt);
  return { availableBytes, usedBytes: usedBytes ?? totalBytes - availableBytes };
}

/** A request without a body asks for all properties. Throws BAD_REQUEST. */
function queryOf(body: XmlElement | undefined): Query {
  if (body === undefined) return { kind: 'allprop', named: new Map() };
  const kind = (['prop', 'allprop', 'propname'] as const).find((name) => childOf(body, name));
  if (kind === undefined) throw new GatewayError('BAD_REQUEST', 'ask for prop, allprop or propname');
  const named = elementsOf(childOf(body, kind === 'prop' ? 'prop' : 'include'));
  if (named.length > DAV_PROPERTIES_MAX) {
    throw new GatewayError('BAD_REQUEST', `ask for at most ${DAV_PROPERTIES_MAX} properties`);
  }
  return { kind, named: new Map(named.map((property) => [keyOf(property), bare(property)])) };
}

async function deadOf(
  call: Call,
  { kind, named }: Query,
  all: readonly Facts[],
): Promise<Map<number, XmlElement[]>> {
  const isWanted = kind !== 'prop' || [...named.keys()].some((key) => !LIVE_PROPERTIES.has(key));
  const attrs = all.map(({ attr }) => attr);
  return isWanted ? await readAllProperties(call, attrs) : new Map();
}

function describe({ kind, named }: Query, facts: Facts, dead: readonly XmlElement[] = []): XmlElement {
  const found = new Map<string, XmlElement>();
  for (const [key, property] of LIVE_PROPERTIES) {
    const isWanted = named.has(key) || (kind !== 'prop' && LISTED_PROPERTIES.includes(property));
    const element = isWanted ? liveElement(property, facts) : undefined;
    if (element !== undefined) found.set(key, element);
  }
  for (const property of dead) {
    const key = keyOf(property);
    if (!LIVE_PROPERTIES.has(key) && (kind !== 'prop' || named.has(key))) found.set(key, property);
  }
  return response(hrefOf(facts.names, isDirectory(facts.attr)), [
    [200, [...found.values()].map((property) => (kind === 'propname' ? bare(property) : property))],
    [404, [...named].flatMap(([key, property]) => (found.has(key) ? [] : property))],
  ]);
}

/** A failure cuts the answer off, so no client takes a part of a folder for the whole. */
async function* listing(
  own: XmlElement,
  pages: AsyncIterable<XmlElement[]>,
): AsyncGenerator<Uint8Array, void> {
  let start = `${documentStart('multistatus')}${xmlText(own)}`;
  for await (const page of pages) {
    yield Buffer.from(`${start}${page.map((element) => xmlText(element)).join('')}\n`);
    start = '';
  }
  yield Buffer.from(`${start}${documentEnd('multistatus')}`);
}

async function* members(
  call: Call,
  query: Query,
  folder: Existing,
  inherited: readonly Covering[],
): AsyncGenerator<XmlElement[], void> {
  const options = { limit: DAV_LIST_ENTRIES, signal: call.ctx.signal };
  let onPath: Promise<ReadonlySet<number | undefined>> | undefined;
  /** A link appears as its target. One that leads back would make a copy of the tree endless. */
  const follow = async (names: Names): Promise<Attr | undefined> => {
    const target = (await locate(call, names, true).catch(unless('ELOOP', 'ENAMETOOLONG', 'EACCES')))?.attr;
    if (target === undefined || !isDirectory(target)) return target;
    onPath ??= foldersOn(call, folder.asked);
    return (await onPath).has(target.ino) ? undefined : target;
  };
  for await (const page of listAll(call.tree.meta, folder.attr.ino as Ino, options)) {
    const shown: Facts[] = [];
    for (const entry of page) {
      const names = [...folder.asked, entry.name];
      const attr = isSymlink(entry.attr) ? await follow(names) : entry.attr;
      if (attr === undefined || !(isRegular(attr) || isDirectory(attr))) continue;
      const own = call.locks.on(attr.ino).map((lock) => ({ lock, levels: 0 }));
      shown.push({ names, attr, locks: activeLocks(call, names, [...own, ...inherited]) });
    }
    const dead = await deadOf(call, query, shown);
    yield shown.map((facts) => describe(query, facts, dead.get(facts.attr.ino)));
  }
}

/** The inodes of the folders that a path leads through, from the top to its end. */
async function foldersOn(call: Call, names: Names): Promise<ReadonlySet<number | undefined>> {
  const inos = new Set<number | undefined>();
  for (let length = 0; length <= names.length; length++) {
    inos.add((await locate(call, names.slice(0, length), true)).attr?.ino);
  }
  return inos;
}
