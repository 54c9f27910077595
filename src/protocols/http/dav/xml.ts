import { decodeText } from '../../../base/text-file.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { GatewayError } from '../errors.ts';
import { bytesUpTo, checkedBody } from '../upload.ts';
import {
  elementsOf,
  escaped,
  parseXml,
  type XmlAttribute,
  type XmlElement,
  type XmlLimits,
  type XmlName,
} from '../xml.ts';
import {
  DAV_XML_BYTES_MAX,
  DAV_XML_DEPTH_MAX,
  DAV_XML_NAME_LENGTH_MAX,
  DAV_XML_NODES_MAX,
} from './limits.ts';

export const DAV = 'DAV:';
export const XML_NAMESPACE = 'http://www.w3.org/XML/1998/namespace';

/** A name without a prefix (Namespaces in XML 1.0, NCName), in the scripts of the first plane. */
export const LOCAL_NAME =
  /^[A-Za-z_\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u02ff\u0370-\u037d\u037f-\u1fff\u2c00-\u2fef\u3001-\ud7ff](?:[\w.\u00b7\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u02ff\u0370-\u037d\u037f-\u1fff\u2c00-\u2fef\u3001-\ud7ff-]|[\u0300-\u036f])*$/;

/** An element of WebDAV. */
export const dav = (name: string, ...children: XmlElement['children']): XmlElement => ({
  ns: DAV,
  name,
  attributes: [],
  children,
});

export const keyOf = ({ ns, name }: XmlName): string => `${name} ${ns}`;

/** The first child that is this element of WebDAV. */
export const childOf = (parent: XmlElement | undefined, name: string): XmlElement | undefined =>
  elementsOf(parent).find((child) => child.ns === DAV && child.name === name);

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

const LIMITS: XmlLimits = {
  depthMax: DAV_XML_DEPTH_MAX,
  nodesMax: DAV_XML_NODES_MAX,
  checkName({ ns, name }) {
    if (ns.length > DAV_XML_NAME_LENGTH_MAX) {
      throw new Error(`a namespace has more than ${DAV_XML_NAME_LENGTH_MAX} characters`);
    }
    if (name.length > DAV_XML_NAME_LENGTH_MAX) {
      throw new Error(`a name has more than ${DAV_XML_NAME_LENGTH_MAX} characters`);
    }
    if (!LOCAL_NAME.test(name)) throw new Error('a name is not valid');
  },
};

/**
 * The body of a request, which must be the element `root` of WebDAV. Undefined if it is empty.
 * Throws TOO_LARGE, BAD_REQUEST, INCOMPLETE.
 */
export async function readXml(request: HttpRequest, root: string): Promise<XmlElement | undefined> {
  const tooLarge = (): GatewayError =>
    new GatewayError('TOO_LARGE', `a request in XML has at most ${DAV_XML_BYTES_MAX} bytes`);
  if (Number(request.headers['content-length']) > DAV_XML_BYTES_MAX) throw tooLarge();
  const bytes = await bytesUpTo(checkedBody(request), DAV_XML_BYTES_MAX, tooLarge);
  if (bytes.length === 0) return undefined;
  let element: XmlElement;
  try {
    element = parseXml(decodeText(bytes, { fatal: true }), LIMITS);
  } catch (error) {
    const reason = (error as Error).message.slice(0, 200);
    throw new GatewayError('BAD_REQUEST', `the XML of the body is refused: ${reason}`);
  }
  if (element.ns === DAV && element.name === root) return element;
  throw new GatewayError('BAD_REQUEST', `the body must be an element ${root} of the namespace ${DAV}`);
}
