import { BLOCK_ID_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../base/limits.ts';
import {
  type Bucket,
  type Form,
  type FormsRequest,
  type Fragment,
  type FragmentNames,
  type FragmentsRequest,
  type TierCall,
  TierMode,
  type TiersRequest,
} from '../../gen/ringfs/v1/tiers.ts';
import {
  CODE_DATA_MAX,
  CODE_PARITY_MAX,
  FORM_NONCE_BYTES,
  FORM_QUESTIONS_MAX,
  FORMS_PER_REQUEST_MAX,
} from '../tiers/limits.ts';
import { parseObjectName } from '../tiers/names.ts';
import { blockId, logIndex, nodeId, serverId } from './fields.ts';
import {
  bytesOf,
  bytesUpTo,
  emptyOr,
  enumOf,
  free,
  judgedLater,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  required,
  textThat,
  upTo,
} from './rule.ts';

/** Requests about tiers, to the leader and to block nodes. */

const matching = (pattern: RegExp, what: string): Rule<string> =>
  textThat((text) => pattern.test(text), what);
const word = matching(/^[\w.@+-]{1,255}$/, 'a name of letters, digits and . _ - + @');

export const bucket: Rule<Bucket> = message({
  name: word,
  prefix: emptyOr(
    matching(/^(?=.{1,512}$)[\w=-][\w.=-]*(\/[\w=-][\w.=-]*)*$/, 'a path of letters, digits and . _ - ='),
  ),
  endpoint: emptyOr(
    matching(/^https?:\/\/[\w.:[\]-]{1,255}(\/[\w./-]{0,255})?$/, 'a URL such as https://host:9000'),
  ),
  region: word,
  profile: emptyOr(word),
});

const nonce = bytesOf(FORM_NONCE_BYTES);
const fragment: Rule<Fragment> = message({ node: nodeId, index: logIndex });
const form: Rule<Form> = message({
  tier: judgedLater,
  index: logIndex,
  nonce,
  length: upTo(BLOCK_SIZE_BYTES_MAX),
  size: upTo(2 * BLOCK_SIZE_BYTES_MAX),
  dataFragments: judgedLater,
  fragments: listOf(fragment, CODE_DATA_MAX + CODE_PARITY_MAX),
});
const blockIds = listOf(blockId, FORM_QUESTIONS_MAX);

export const formsRequest: Rule<FormsRequest> = message({
  body: required(
    oneOf<NonNullable<FormsRequest['body']>>({
      read: message({ blockIds }),
      list: message({ from: bytesUpTo(BLOCK_ID_BYTES + 1), below: bytesUpTo(BLOCK_ID_BYTES), dead: free }),
      change: message({
        changes: listOf(
          message({
            blockId,
            before: optional(form),
            after: optional(form),
            uploadedAt: logIndex,
            ofPut: free,
          }),
          FORMS_PER_REQUEST_MAX,
        ),
      }),
      forget: message({
        forms: listOf(
          message({ blockId, form: required(form), live: free, replacesCopies: free }),
          FORMS_PER_REQUEST_MAX,
        ),
      }),
      descent: message({ setMilestone: free }),
      judge: message({
        objects: listOf(
          message({ blockId, index: free, nonce, fragment: free, position: free }),
          FORM_QUESTIONS_MAX,
        ),
      }),
    }),
  ),
});

export const tiersRequest: Rule<TiersRequest> = message({
  dryRun: free,
  change: optional(
    oneOf<NonNullable<TiersRequest['change']>>({
      set: message({
        id: judgedLater,
        name: serverId,
        bucket: optional(bucket),
        code: judgedLater,
        afterSeconds: upTo(2 ** 40),
        writeThrough: free,
        mode: enumOf(TierMode),
        // The state machine sets these.
        modeSince: free,
        use: free,
      }),
      remove: message({ id: judgedLater }),
    }),
  ),
});

/** The name becomes a path on the disk of the node. */
const name = textThat((text) => parseObjectName(text, '')?.fragment !== undefined, 'the name of a fragment');
const names: Rule<FragmentNames> = message({ names: listOf(name, FORM_QUESTIONS_MAX), read: free });

export const fragmentsRequest: Rule<FragmentsRequest> = message({
  node: nodeId,
  body: required(
    oneOf<NonNullable<FragmentsRequest['body']>>({
      put: message({ name, data: bytesUpTo(BLOCK_SIZE_BYTES_MAX) }),
      get: message({ name, offset: upTo(BLOCK_SIZE_BYTES_MAX), length: upTo(BLOCK_SIZE_BYTES_MAX) }),
      has: names,
      delete: names,
      list: blockId,
    }),
  ),
});

export const tierCall: Rule<TierCall> = message({
  body: required(
    oneOf<NonNullable<TierCall['body']>>({
      probe: bucket,
      sweep: free,
      check: message({ blockIds, read: free, heal: free, domains: free }),
      takeOver: message({ tier: judgedLater, dryRun: free }),
      probeMove: bucket,
    }),
  ),
});
