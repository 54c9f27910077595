import type { KeysRequest, RenewKeyRequest } from '../../gen/ringfs/v1/keys.ts';
import { free, listOf, message, oneOf, optional, type Rule, textThat, textUpTo } from './rule.ts';

const KEY_LENGTH_MAX = 64;
const TRUSTED_MAX = 16;

export const fingerprint: Rule<string> = textThat((text) => /^[0-9a-f]{16}$/.test(text), 'a fingerprint');

export const keysRequest: Rule<KeysRequest> = message({
  change: optional(
    oneOf({
      handOver: message({ key: textUpTo(KEY_LENGTH_MAX), replaces: fingerprint }),
      reconnect: free,
      keepOnly: fingerprint,
    }),
  ),
});

export const renewKeyRequest: Rule<RenewKeyRequest> = message({ trusted: listOf(fingerprint, TRUSTED_MAX) });
