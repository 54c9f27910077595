import { KIB, LOGIN_SESSION_SEC_MAX, OWNER_ID_MAX } from '../../base/limits.ts';
import type { Admission } from '../../gen/ringfs/v1/login.ts';
import { GROUPS_MAX } from '../access/grant.ts';
import { serverId } from './fields.ts';
import { between, bytesUpTo, free, listOf, message, type Rule, required, textThat } from './rule.ts';

/** The largest tokens of known providers have a few KiB. */
const REFRESH_TOKEN_BYTES_MAX = 32 * KIB;

const notRoot = between(1, OWNER_ID_MAX);
const stableId = textThat((text) => /^[0-9a-f]{0,256}$/.test(text), 'at most 256 hexadecimal digits');
const keyId = textThat((text) => /^[0-9a-f]{32}$/.test(text), '32 hexadecimal digits');

export const admission: Rule<Admission> = message({
  person: required(
    message({
      name: serverId,
      ldapId: stableId,
      oidcId: stableId,
      uid: notRoot,
      gid: notRoot,
      groups: listOf(notRoot, GROUPS_MAX),
      isAdministrator: free,
    }),
  ),
  sessionId: keyId,
  sessionSec: between(1, LOGIN_SESSION_SEC_MAX),
  pageKeyId: keyId,
  refreshToken: bytesUpTo(REFRESH_TOKEN_BYTES_MAX),
});
