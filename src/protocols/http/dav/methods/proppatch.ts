import { Semaphore } from '../../../../base/async.ts';
import { asFsError } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { type Instant, instantOfMs } from '../../../../base/instant.ts';
import { isDirectory } from '../../../../base/posix.ts';
import { requireAccess } from '../../../../client/files/person/tree-rights.ts';
import { W_OK } from '../../../../core/access/permission.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { GatewayError } from '../../errors.ts';
import { repeatingStale } from '../../send-file.ts';
import { elementsOf, textIn, type XmlElement } from '../../xml.ts';
import type { Call } from '../call.ts';
import { DAV_PROPERTIES_MAX } from '../limits.ts';
import { permit } from '../locks/permit.ts';
import { updateProperties } from '../properties/dead.ts';
import { bare, LIVE_PROPERTIES } from '../properties/live.ts';
import { response, xmlReply } from '../replies.ts';
import { existing, hrefOf, locateTarget } from '../resource.ts';
import { childOf, DAV, keyOf, readXml, XML_NAMESPACE } from '../xml.ts';

interface Update {
  readonly property: XmlElement;
  readonly removes: boolean;
}

/** The changes of an inode take turns, so that only those of other gateways make them repeat. */
const TURNS = Array.from({ length: 64 }, () => new Semaphore(1));

/** PROPPATCH: makes all changes of properties, or none. */
export async function proppatch(call: Call): Promise<HttpReply> {
  const updates = updatesOf(await readXml(call.request, 'propertyupdate'));
  return await repeatingStale(async () => {
    const resource = existing(await locateTarget(call));
    const { ino, uid } = resource.attr;
    const isOwner = uid === (call.context.identity?.uid ?? uid);
    if (!isOwner) await requireAccess(call.tree, ino, W_OK, call.ctx.signal);
    await permit(call, resource, [{ resource, kind: 'write' }]);
    const refusals = updates.map((update) => refusalOf(update, isOwner));
    const rest = refusals.some(Boolean) ? 424 : await apply(call, resource.attr.ino as Ino, updates);
    const statuses = refusals.map((status) => status ?? rest);
    const groups = [...new Set(statuses)].map((status) => {
      const properties = updates.filter((_, index) => statuses[index] === status);
      return [status, properties.map(({ property }) => bare(property))] as const;
    });
    return xmlReply(207, 'multistatus', response(hrefOf(resource.asked, isDirectory(resource.attr)), groups));
  });
}

/** In the order of the document. Throws BAD_REQUEST. */
function updatesOf(body: XmlElement | undefined): Update[] {
  const updates = elementsOf(body)
    .filter(({ ns, name }) => ns === DAV && (name === 'set' || name === 'remove'))
    .flatMap((step) => {
      const prop = childOf(step, 'prop');
      return elementsOf(prop).map((property) => ({
        property: withLanguage(property, [prop, step, body]),
        removes: step.name === 'remove',
      }));
    });
  if (updates.length > 0 && updates.length <= DAV_PROPERTIES_MAX) return updates;
  throw new GatewayError('BAD_REQUEST', `set or remove from 1 to ${DAV_PROPERTIES_MAX} properties`);
}

/** A property keeps the `xml:lang` of the nearest element that has one (RFC 4918, 4.3). */
function withLanguage(property: XmlElement, above: readonly (XmlElement | undefined)[]): XmlElement {
  const language = [property, ...above]
    .flatMap((element) => element?.attributes ?? [])
    .find(({ ns, name }) => ns === XML_NAMESPACE && name === 'lang');
  if (language === undefined || property.attributes.includes(language)) return property;
  return { ...property, attributes: [...property.attributes, language] };
}

/** A date, or Unix seconds. NaN for other text. */
function msIn(property: XmlElement): number {
  const text = textIn(property).trim();
  return /^-?\d{1,12}$/.test(text) ? Number(text) * 1000 : Date.parse(text);
}

/** The status of an update that cannot be made. Only the owner sets times (utimensat(2)). */
function refusalOf({ property, removes }: Update, isOwner: boolean): number | undefined {
  const live = LIVE_PROPERTIES.get(keyOf(property));
  if (live === undefined) return undefined;
  if (live.sets === undefined || removes || !isOwner) return 403;
  return Number.isNaN(msIn(property)) ? 409 : undefined;
}

/** Returns the status of all updates. */
async function apply(call: Call, ino: Ino, updates: readonly Update[]): Promise<number> {
  const times: { mtime?: Instant; atime?: Instant } = {};
  const dead = updates.filter(({ property }) => {
    const sets = LIVE_PROPERTIES.get(keyOf(property))?.sets;
    if (sets !== undefined) times[sets] = instantOfMs(msIn(property));
    return sets === undefined;
  });
  try {
    const update = (): Promise<void> => updateProperties(call, ino, (old) => dead.reduce(updated, old));
    if (dead.length > 0) await TURNS[ino % TURNS.length]!.run(update);
  } catch (thrown) {
    if (asFsError(thrown).code === 'ENOSPC') return 507;
    throw thrown;
  }
  if (dead.length < updates.length) await call.tree.files.setattr(call.ctx, ino, times);
  return 200;
}

const updated = (old: readonly XmlElement[], { property, removes }: Update): readonly XmlElement[] =>
  removes ? old.filter((one) => keyOf(one) !== keyOf(property)) : [...old, property];
