import { EMPTY_BYTES } from '../../../../base/bytes.ts';
import { fourDigitDateOf } from '../../../../base/instant.ts';
import { isDirectory } from '../../../../base/posix.ts';
import { textOf } from '../../../../client/files/file-info.ts';
import type { Names } from '../../../../client/files/history/past.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import { etagOf, lastModified } from '../../conditions.ts';
import { typeOf } from '../../routes/read.ts';
import type { XmlElement, XmlName } from '../../xml.ts';
import { DAV, dav, keyOf } from '../xml.ts';

const WINDOWS = 'urn:schemas-microsoft-com:';

/** All that the live properties of a resource are computed from. */
export interface Facts {
  readonly names: Names;
  readonly attr: Attr;
  readonly locks: readonly XmlElement[];
  /** Present if the request asks for it. */
  readonly space?: { readonly availableBytes: number; readonly usedBytes: number } | undefined;
}

/** A property that the server computes. */
export interface LiveProperty extends XmlName {
  /** Undefined: the resource does not have it. */
  readonly value: (facts: Facts) => string | readonly XmlElement[] | undefined;
  /** The time that PROPPATCH sets through it. The other live properties are protected. */
  readonly sets?: 'mtime' | 'atime';
}

const ofFile =
  (value: (facts: Facts) => string): LiveProperty['value'] =>
  (facts) =>
    isDirectory(facts.attr) ? undefined : value(facts);

const lastName = ({ names }: Facts): Uint8Array => names.at(-1) ?? EMPTY_BYTES;

const SUPPORTED_LOCKS = ['exclusive', 'shared'].map((scope) =>
  dav('lockentry', dav('lockscope', dav(scope)), dav('locktype', dav('write'))),
);

/** RFC 4331. */
export const QUOTA_PROPERTIES: readonly LiveProperty[] = [
  { ns: DAV, name: 'quota-available-bytes', value: ({ space }) => space && String(space.availableBytes) },
  { ns: DAV, name: 'quota-used-bytes', value: ({ space }) => space && String(space.usedBytes) },
];

/** The properties that `allprop` shows. A client gets the others only by their names. */
export const LISTED_PROPERTIES: readonly LiveProperty[] = [
  { ns: DAV, name: 'resourcetype', value: ({ attr }) => (isDirectory(attr) ? [dav('collection')] : []) },
  { ns: DAV, name: 'displayname', value: (facts) => textOf(lastName(facts)) },
  { ns: DAV, name: 'getcontentlength', value: ofFile(({ attr }) => String(attr.size)) },
  { ns: DAV, name: 'getcontenttype', value: ofFile((facts) => typeOf(lastName(facts))) },
  { ns: DAV, name: 'getetag', value: ofFile(({ attr }) => etagOf(attr)) },
  { ns: DAV, name: 'getlastmodified', value: ({ attr }) => lastModified(attr) },
  {
    ns: DAV,
    name: 'creationdate',
    value: ({ attr }) => fourDigitDateOf(attr.btimeSec).toISOString().replace('.000', ''),
  },
  { ns: DAV, name: 'supportedlock', value: () => SUPPORTED_LOCKS },
  { ns: DAV, name: 'lockdiscovery', value: ({ locks }) => locks },
];

const ALL: readonly LiveProperty[] = [
  ...LISTED_PROPERTIES,
  ...QUOTA_PROPERTIES,
  // The property of ownCloud, with which rclone sets a time. It has Unix seconds.
  { ns: DAV, name: 'lastmodified', sets: 'mtime', value: ({ attr }) => String(attr.mtimeSec) },
  { ns: WINDOWS, name: 'Win32LastModifiedTime', sets: 'mtime', value: ({ attr }) => lastModified(attr) },
  {
    ns: WINDOWS,
    name: 'Win32LastAccessTime',
    sets: 'atime',
    value: ({ attr }) => fourDigitDateOf(attr.atimeSec).toUTCString(),
  },
];

export const LIVE_PROPERTIES: ReadonlyMap<string, LiveProperty> = new Map(
  ALL.map((property) => [keyOf(property), property]),
);

/** Undefined if the resource does not have the property. */
export function liveElement({ ns, name, value }: LiveProperty, facts: Facts): XmlElement | undefined {
  const content = value(facts);
  if (content === undefined) return undefined;
  return { ns, name, attributes: [], children: typeof content === 'string' ? [content] : content };
}

/** The element of a property without its value. */
export const bare = ({ ns, name }: XmlName): XmlElement => ({ ns, name, attributes: [], children: [] });
