import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Principal } from '../../core/rules/access.ts';

/**
 * The token of a client for gateways: `rft1.NAME.KEYID.MAC`. The MAC is an HMAC-SHA256 with a key
 * that is derived from the key of the cluster. So a gateway can check a token without storing any.
 */

const FORMAT = /^rft1\.([A-Za-z0-9][A-Za-z0-9._-]{0,62})\.([0-9a-f]{32})\.([\w-]{43})$/;

const macOf = (secret: Uint8Array, { name, keyId }: Pick<Principal, 'name' | 'keyId'>): Buffer =>
  createHmac('sha256', secret).update(`${name}/${keyId}`).digest();

export const formatClientToken = (secret: Uint8Array, client: Pick<Principal, 'name' | 'keyId'>): string =>
  `rft1.${client.name}.${client.keyId}.${macOf(secret, client).toString('base64url')}`;

/** The client that a token was made for. Undefined if none of `secrets` has made it. */
export function parseClientToken(secrets: readonly Uint8Array[], token: string): Principal | undefined {
  const [, name, keyId, mac] = FORMAT.exec(token) ?? [];
  if (name === undefined || keyId === undefined || mac === undefined) return undefined;
  const given = Buffer.from(mac, 'base64url');
  const principal: Principal = { role: 'client', name, keyId };
  return secrets.some((secret) => timingSafeEqual(macOf(secret, principal), given)) ? principal : undefined;
}

/**
 * The secret of a link: its id, and 24 bytes of an HMAC-SHA256 of the id in base64url.
 * The key is derived from the key of the cluster, so neither a record nor a dump opens a link.
 */

const LINK_FORMAT = /^([0-9a-f]{16})[\w-]{32}$/;
const MAC_BYTES = 24;

export const formatLinkSecret = (key: Uint8Array, id: string): string =>
  `${id}${createHmac('sha256', key).update(id).digest().toString('base64url', 0, MAC_BYTES)}`;

/** The id of the link. Undefined if none of `keys` has made the secret. */
export function parseLinkSecret(keys: readonly Uint8Array[], secret: string): string | undefined {
  const id = LINK_FORMAT.exec(secret)?.[1];
  if (id === undefined) return undefined;
  const given = Buffer.from(secret);
  return keys.some((key) => timingSafeEqual(Buffer.from(formatLinkSecret(key, id)), given)) ? id : undefined;
}
