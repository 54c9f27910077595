import type { z } from 'zod';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import { decodeText } from '../../../base/text-file.ts';
import type { HttpRequest } from '../../../ports/http.ts';
import { bytesUpTo } from '../../http/upload.ts';
import { elementsOf, parseXml, textIn, type XmlElement } from '../../http/xml.ts';
import { S3Error } from '../errors.ts';
import { S3_XML_BYTES_MAX, S3_XML_DEPTH_MAX, S3_XML_NODES_MAX } from '../limits.ts';
import { ObjectBody } from './object-body.ts';
import type { ChunkSigner } from './signature.ts';

const LISTS: ReadonlySet<string> = new Set(['Object', 'Part', 'Tag']);

/**
 * Reads and checks the body of a request. Throws MalformedXML, EntityTooLarge, and what ObjectBody
 * throws.
 */
export async function readXml<T>(
  request: HttpRequest,
  signer: ChunkSigner | undefined,
  root: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const bytes = await bytesUpTo(
    new ObjectBody(request, signer),
    S3_XML_BYTES_MAX,
    () => new S3Error('EntityTooLarge', `a request in XML has at most ${S3_XML_BYTES_MAX} bytes`),
  );
  let element: XmlElement;
  try {
    const text = withReferences(decodeText(bytes, { fatal: true }));
    element = parseXml(text, { depthMax: S3_XML_DEPTH_MAX, nodesMax: S3_XML_NODES_MAX }, '1.1');
  } catch (error) {
    throw new S3Error('MalformedXML', `the body is not XML: ${(error as Error).message.slice(0, 200)}`);
  }
  const parsed = schema.safeParse(element.name === root ? contentOf(element) : undefined);
  if (parsed.success) return parsed.data;
  throw new S3Error('MalformedXML', `the body must be an element ${root} as the S3 API defines it`);
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what it looks for
const CONTROL = /[\x01-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u2028]/g;

/**
 * A key may have control characters, and botocore sends them as they are. Only XML 1.1 has them,
 * as references. Otherwise it refuses them, or takes them for line ends, which gives another key.
 */
function withReferences(text: string): string {
  const reference = (character: string): string => `&#${character.charCodeAt(0)};`;
  const inSection = (character: string): string => `]]>${reference(character)}<![CDATA[`;
  return text
    .split(/(<!\[CDATA\[.*?(?:\]\]>|$))/s)
    .map((part, at) => part.replace(CONTROL, at % 2 === 0 ? reference : inSection))
    .join('');
}

/** The text of an element, or its children by name. A name that is repeated gives an array. */
function contentOf(element: XmlElement): unknown {
  const groups = new Map<string, unknown[]>();
  for (const child of elementsOf(element)) getOrInsert(groups, child.name, () => []).push(contentOf(child));
  if (groups.size === 0) return textIn(element);
  return Object.fromEntries(
    [...groups].map(([name, all]) => [name, LISTS.has(name) || all.length > 1 ? all : all[0]]),
  );
}
