import { SaxesParser } from 'saxes';

/** The XML of WebDAV and S3. */

export const XMLNS_NAMESPACE = 'http://www.w3.org/2000/xmlns/';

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

export interface XmlLimits {
  readonly depthMax: number;
  /** Elements and attributes. */
  readonly nodesMax: number;
  /** Throws if the name of an element or an attribute is refused. */
  readonly checkName?: (name: XmlName) => void;
}

export const elementsOf = (parent: XmlElement | undefined): XmlElement[] =>
  parent?.children.filter((child) => typeof child !== 'string') ?? [];

export const textIn = ({ children }: XmlElement): string =>
  children.filter((child) => typeof child === 'string').join('');

/** The root element. Throws an Error with the cause. */
export function parseXml(text: string, limits: XmlLimits, version: '1.0' | '1.1' = '1.0'): XmlElement {
  const { depthMax, nodesMax, checkName } = limits;
  const parser = new SaxesParser({ xmlns: true, forceXMLVersion: true, defaultXMLVersion: version });
  /** The children of the document, and of each element that is open. */
  const open: (XmlElement | string)[][] = [[]];
  let nodes = 0;
  const count = (): unknown => ++nodes > nodesMax && parser.fail(`it has more than ${nodesMax} nodes`);
  const add = (child: XmlElement | string): unknown => open.at(-1)!.push(child);
  // A document type could define entities that grow without limit.
  parser.on('doctype', () => parser.fail('it has a document type'));
  parser.on('opentagstart', count);
  parser.on('attribute', count);
  parser.on('opentag', (tag) => {
    const attributes = Object.values(tag.attributes)
      .filter(({ uri }) => uri !== XMLNS_NAMESPACE)
      .map(({ uri, local, value }) => ({ ns: uri, name: local, value }));
    const element = { ns: tag.uri, name: tag.local, attributes, children: [] };
    for (const name of [element, ...attributes]) checkName?.(name);
    if (open.length > depthMax) parser.fail(`it has more than ${depthMax} levels`);
    add(element);
    open.push(element.children);
  });
  parser.on('closetag', () => open.pop());
  parser.on('text', add);
  parser.on('cdata', add);
  parser.write(text).close();
  return open[0]!.find((child) => typeof child !== 'string')!;
}

/** XML 1.0 cannot express these characters, not even as references. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const UNSPEAKABLE = /[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]/g;
const ENTITIES: Readonly<Record<string, string>> = { '&': 'amp', '<': 'lt', '>': 'gt', '"': 'quot' };

/** A parser would turn white space in an attribute into spaces, and drop a carriage return. */
export const escaped = (text: string): string =>
  text
    .replace(UNSPEAKABLE, '\ufffd')
    .replace(/[&<>"\t\n\r]/g, (character) => `&${ENTITIES[character] ?? `#${character.charCodeAt(0)}`};`);
