import { XMLParser } from 'fast-xml-parser';
import { concatBytes } from '../../../base/bytes.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { DigestCheck } from '../digest.ts';
import { GatewayError } from '../errors.ts';
import { checkedBody } from '../upload.ts';
import { STRICT_ENTITIES, UNSPEAKABLE } from '../xml-text.ts';
import {
  DAV_XML_BYTES_MAX,
  DAV_XML_DEPTH_MAX,
  DAV_XML_NAME_LENGTH_MAX,
  DAV_XML_NODES_MAX,
} from './limits.ts';

export const DAV = 'DAV:';
export const XML_NAMESPACE = 'http://www.w3.org/XML/1998/namespace';
export const XMLNS_NAMESPACE = 'http://www.w3.org/2000/xmlns/';

/** A name without a prefix (Namespaces in XML 1.0, NCName), in the scripts of the first plane. */
export const LOCAL_NAME =
  /^[A-Za-z_\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u02ff\u0370-\u037d\u037f-\u1fff\u2c00-\u2fef\u3001-\ud7ff](?:[\w.\u00b7\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u02ff\u0370-\u037d\u037f-\u1fff\u2c00-\u2fef\u3001-\ud7ff-]|[\u0300-\u036f])*$/;

export interface XmlName {
  /** The URI of the namespace. Empty: none. */
  readonly ns: string;
  readonly name: string;
}

export interface XmlAttribute extends XmlName {
  readonly value: string;
}

/** An element whose prefixes are resolved. A string among its children is text. */
export interface XmlElement extends XmlName {
  readonly attributes: readonly XmlAttribute[];
  readonly children: readonly (XmlElement | string)[];
}

/** An element of WebDAV. */
export const dav = (name: string, ...children: XmlElement['children']): XmlElement => ({
  ns: DAV,
  name,
  attributes: [],
  children,
});

export const keyOf = ({ ns, name }: XmlName): string => `${name} ${ns}`;

export const elementsOf = (parent: XmlElement | undefined): XmlElement[] =>
  parent?.children.filter((child) => typeof child !== 'string') ?? [];

/** The first child that is this element of WebDAV. */
export const childOf = (parent: XmlElement | undefined, name: string): XmlElement | undefined =>
  elementsOf(parent).find((child) => child.ns === DAV && child.name === name);

export const textIn = ({ children }: XmlElement): string =>
  children.filter((child) => typeof child === 'string').join('');

const escaped = (text: string): string =>
  text.replace(UNSPEAKABLE, '\ufffd').replace(/[&<>"\t\n\r]/g, (character) => ESCAPES[character] ?? '');

/** A parser would turn white space in an attribute into spaces, and drop a carriage return. */
const ESCAPES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  '\t': '&#9;',
  '\n': '&#10;',
  '\r': '&#13;',
};

/** An element as text, for a document that binds `D` to DAV. `outer` is the default namespace. */
export function xmlText({ ns, name, attributes, children }: XmlElement, outer = ''): string {
  const prefix = ns === DAV ? 'D:' : ns === XML_NAMESPACE ? 'xml:' : '';
  const inner = prefix === '' ? ns : outer;
  const declared = inner === outer ? '' : ` xmlns="${escaped(ns)}"`;
  const start = `${prefix}${name}${declared}${attributes.map(attributeText).join('')}`;
  const content = children.map((child) =>
    typeof child === 'string' ? escaped(child) : xmlText(child, inner),
  );
  return content.length === 0 ? `<${start}/>` : `<${start}>${content.join('')}</${prefix}${name}>`;
}

function attributeText({ ns, name, value }: XmlAttribute, index: number): string {
  const assignment = `${name}="${escaped(value)}"`;
  if (ns === '') return ` ${assignment}`;
  if (ns === XML_NAMESPACE) return ` xml:${assignment}`;
  return ` xmlns:a${index}="${escaped(ns)}" a${index}:${assignment}`;
}

const parser = new XMLParser({
  preserveOrder: true,
  ignoreAttributes: false,
  attributeNamePrefix: '@',
  ignoreDeclaration: true,
  ignorePiTags: true,
  parseTagValue: false,
  trimValues: false,
  maxNestedTags: DAV_XML_DEPTH_MAX,
  entityDecoder: STRICT_ENTITIES,
  // The parser would rename a property `toString`.
  onDangerousProperty: (name) => name,
});

/**
 * The body of a request, which must be the element `root` of WebDAV. Undefined if it is empty.
 * Throws TOO_LARGE, BAD_REQUEST, INCOMPLETE.
 */
export async function readXml(request: HttpRequest, root: string): Promise<XmlElement | undefined> {
  const tooLarge = (): GatewayError =>
    new GatewayError('TOO_LARGE', `a request in XML has at most ${DAV_XML_BYTES_MAX} bytes`);
  if (Number(request.headers['content-length']) > DAV_XML_BYTES_MAX) throw tooLarge();
  const parts: Uint8Array[] = [];
  let length = 0;
  for await (const part of checkedBody(request, new DigestCheck(undefined))) {
    length += part.length;
    if (length > DAV_XML_BYTES_MAX) throw tooLarge();
    parts.push(part);
  }
  if (length === 0) return undefined;
  const element = parseXml(concatBytes(parts));
  if (element.ns === DAV && element.name === root) return element;
  throw new GatewayError('BAD_REQUEST', `the body must be an element ${root} of the namespace ${DAV}`);
}

/** Reads UTF-8, or UTF-16 with a byte order mark. Throws BAD_REQUEST. */
export function parseXml(bytes: Uint8Array): XmlElement {
  try {
    const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    // A document type could define entities that grow without limit.
    if (text.includes('<!DOCTYPE')) throw new Error('it has a document type');
    const nodes = parser.parse(text, true) as readonly ParsedNode[];
    const scope = new Map([['xml', XML_NAMESPACE]]);
    const roots = resolved(nodes, scope, { nodes: 0 }).filter((node) => typeof node !== 'string');
    if (roots[0] === undefined || roots.length > 1) throw new Error('it needs one root element');
    return roots[0];
  } catch (error) {
    const reason = (error as Error).message.slice(0, 200);
    throw new GatewayError('BAD_REQUEST', `the XML of the body is refused: ${reason}`);
  }
}

/** `{'#text': TEXT}`, or `{TAG: CHILDREN, ':@': ATTRIBUTES}`. */
type ParsedNode = Readonly<Record<string, unknown>>;
/** Namespaces by prefix. The default one has the empty prefix. */
type Scope = ReadonlyMap<string, string>;

/** Resolves prefixes, which the parser leaves to its caller. */
function resolved(
  nodes: readonly ParsedNode[],
  outer: Scope,
  count: { nodes: number },
): XmlElement['children'] {
  return nodes.map(({ ':@': given = {}, ...node }) => {
    const [tag = '', content] = Object.entries(node)[0] ?? [];
    if (tag === '#text') return String(content);
    const all = Object.entries(given as Record<string, string>).map(
      ([key, value]) => [key.slice(1), value] as const,
    );
    count.nodes += 1 + all.length;
    if (count.nodes > DAV_XML_NODES_MAX) throw new Error(`it has more than ${DAV_XML_NODES_MAX} nodes`);
    const declared = all.filter(([key]) => isDeclaration(key)).map(declaration);
    const scope = declared.length === 0 ? outer : new Map([...outer, ...declared]);
    const attributes = all
      .filter(([key]) => !isDeclaration(key))
      .map(([key, value]) => ({ ...nameOf(key, scope, ''), value }));
    if (new Set(attributes.map(keyOf)).size < attributes.length) throw new Error('an attribute is repeated');
    const children = resolved(content as readonly ParsedNode[], scope, count);
    return { ...nameOf(tag, scope, scope.get('') ?? ''), attributes, children };
  });
}

const isDeclaration = (key: string): boolean => key === 'xmlns' || key.startsWith('xmlns:');

function declaration([key, ns]: readonly [string, string]): [string, string] {
  const prefix = key.slice('xmlns:'.length);
  if (prefix !== '' && ns === '') throw new Error('a prefix has an empty namespace');
  if (ns === XMLNS_NAMESPACE) throw new Error('a namespace is reserved');
  if (ns.length > DAV_XML_NAME_LENGTH_MAX) throw new Error('a namespace is too long');
  return [prefix, ns];
}

function nameOf(qualified: string, scope: Scope, unprefixed: string): XmlName {
  const colon = qualified.indexOf(':');
  const ns = colon <= 0 ? unprefixed : scope.get(qualified.slice(0, colon));
  const name = colon <= 0 ? qualified : qualified.slice(colon + 1);
  if (ns === undefined) throw new Error('a prefix is not declared');
  if (name.length > DAV_XML_NAME_LENGTH_MAX || !LOCAL_NAME.test(name)) throw new Error('a name is not valid');
  return { ns, name };
}
