import { forEachLimited } from '../../base/async.ts';
import { toHex } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { BlockId } from '../../base/ids.ts';
import { BLOCK_IDS_PER_CALL_MAX, MIB, VERIFY_BLOCKS_PER_CALL_MAX } from '../../base/limits.ts';
import type { RingCache } from '../../client/blocks/ring-cache.ts';
import { Deadline } from '../../client/deadline.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { FORM_QUESTIONS_MAX } from '../../core/tiers/limits.ts';
import { CopyState } from '../../gen/ringfs/v1/block.ts';
import { FormState } from '../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';

/** Bytes that a node reads for one call. A slow disk takes a second or two. */
const CALL_BYTES_MAX = 64 * MIB;
/** To heal one block, a node may have to ask all others. */
const CALL_TIMEOUT_MS = 120_000;
const LOOKUP_TIMEOUT_MS = 10_000;
/** Calls about the forms of blocks that are under way at a time. */
const FORM_CALLS_MAX = 4;

/** A block that a file refers to. */
export interface ReferencedBlock {
  readonly id: Uint8Array;
  readonly length: number;
}

/** `unreachable`: the node did not answer. */
export type CopyFinding = 'good' | 'missing' | 'corrupt' | 'unreachable';

export type FormFinding = 'whole' | 'thin' | 'crowded' | 'unavailable' | 'lost';

const FORM_FINDINGS: ReadonlyMap<FormState, FormFinding> = new Map([
  [FormState.WHOLE, 'whole'],
  [FormState.THIN, 'thin'],
  [FormState.CROWDED, 'crowded'],
  [FormState.UNAVAILABLE, 'unavailable'],
  [FormState.LOST, 'lost'],
]);

export interface FoundCopy {
  readonly address: string;
  readonly state: CopyFinding;
  /** The node is an owner of the block. */
  readonly owner: boolean;
}

export interface BlockFinding extends ReferencedBlock {
  readonly copies: readonly FoundCopy[];
  /** Absent unless the block is in a tier. */
  readonly form?: FormFinding | undefined;
}

export interface CensusComponents {
  readonly pool: BlockNodePool;
  readonly ring: RingCache;
  readonly timers: Timers;
  readonly logger: Logger;
  /** Addresses of all block nodes of the registry. */
  readonly nodes: readonly string[];
  readonly hasTiers?: boolean | undefined;
}

/** `presence`: which copies exist. `verify`: read and hash them. `heal`: repair them first. */
export type Question = 'presence' | 'verify' | 'heal';

/** A copy that a node is asked about. */
interface Asked {
  readonly block: ReferencedBlock;
  readonly address: string;
  state: CopyFinding;
}

/**
 * Asks block nodes about their copies. A call has many blocks, but only those that the node should
 * have.
 */
export class Census {
  readonly #components: CensusComponents;

  constructor(components: CensusComponents) {
    this.#components = components;
  }

  get nodeCount(): number {
    return this.#components.nodes.length;
  }

  /** Findings for `blocks`, in the same order. Throws if the ring cannot be reached. */
  async take(blocks: readonly ReferencedBlock[], question: Question): Promise<BlockFinding[]> {
    const owners = [];
    for (const { id } of blocks) owners.push(await this.owners(id));
    const findings = await this.#ask(blocks, owners, question);
    // After the copies: they go only once the block has a form.
    const forms = this.#components.hasTiers === true ? await this.#forms(blocks, owners, question) : [];
    return findings.map((copies, i) => ({
      id: blocks[i]!.id,
      length: blocks[i]!.length,
      // A block in a tier needs no copies.
      copies: copies.flatMap((copy) =>
        forms[i] && forms[i] !== 'lost' && copy.state === 'missing' ? [] : { ...copy, owner: true },
      ),
      ...(forms[i] && { form: forms[i] }),
    }));
  }

  /** Any node can tell. The first owner that answers does, which spreads the work. */
  async #forms(
    blocks: readonly ReferencedBlock[],
    owners: readonly (readonly string[])[],
    question: Question,
  ): Promise<(FormFinding | undefined)[]> {
    const found: (FormFinding | undefined)[] = blocks.map(() => 'unavailable');
    const groups = new Map<string, number[]>();
    for (const [at, each] of owners.entries()) getOrInsert(groups, each.join(), () => []).push(at);
    await forEachLimited([...groups.values()], FORM_CALLS_MAX, async (group) => {
      while (group.length > 0) {
        const part = group.splice(0, FORM_QUESTIONS_MAX);
        const value = {
          blockIds: part.map((at) => blocks[at]!.id),
          read: question !== 'presence',
          heal: question === 'heal',
          domains: true,
        };
        for (const address of owners[part[0]!]!) {
          const call = { $case: 'tier', value: { body: { $case: 'check', value } } } as const;
          const reply = await this.#components.pool
            .call(address, call, { silenceMs: CALL_TIMEOUT_MS })
            .catch(() => undefined);
          if (reply?.$case !== 'tier' || reply.value.states.length !== part.length) continue;
          for (const [k, at] of part.entries()) found[at] = FORM_FINDINGS.get(reply.value.states[k]!);
          break;
        }
      }
    });
    return found;
  }

  /**
   * Adds the copies on nodes that are not owners. After a change of the ring, one of them may be
   * the last good copy.
   */
  async elsewhere(findings: readonly BlockFinding[], question: Question): Promise<BlockFinding[]> {
    const others = findings.map(({ copies }) => {
      const asked = new Set(copies.map((copy) => copy.address));
      return this.#components.nodes.filter((address) => !asked.has(address));
    });
    const found = await this.#ask(findings, others, question);
    return findings.map((finding, i) => {
      const more = found[i]!.filter((copy) => copy.state !== 'missing');
      return { ...finding, copies: [...finding.copies, ...more.map((copy) => ({ ...copy, owner: false }))] };
    });
  }

  /** Forgets the owners of these blocks, because the ring may have changed. */
  forget(blocks: readonly ReferencedBlock[]): void {
    for (const { id } of blocks) this.#components.ring.forget(toHex(id) as BlockId);
  }

  /** Addresses of the nodes that should have a copy. Throws if the ring cannot be reached. */
  owners(id: Uint8Array): Promise<readonly string[]> {
    const deadline = new Deadline(this.#components.timers, LOOKUP_TIMEOUT_MS, 'the lookup of a block');
    return this.#components.ring.owners(toHex(id) as BlockId, id, deadline);
  }

  async #ask(
    blocks: readonly ReferencedBlock[],
    addresses: readonly (readonly string[])[],
    question: Question,
  ): Promise<{ address: string; state: CopyFinding }[][]> {
    const asked = blocks.map((block, i) =>
      addresses[i]!.map((address): Asked => ({ block, address, state: 'unreachable' })),
    );
    const shares = new Map<string, Asked[]>();
    for (const copy of asked.flat()) getOrInsert(shares, copy.address, () => []).push(copy);
    await Promise.all([...shares].map(([address, share]) => this.#askNode(address, share, question)));
    return asked.map((copies) => copies.map(({ address, state }) => ({ address, state })));
  }

  /** Sends one call after the other, because a node verifies for one call at a time. */
  async #askNode(address: string, share: readonly Asked[], question: Question): Promise<void> {
    const idsMax = question === 'presence' ? BLOCK_IDS_PER_CALL_MAX : VERIFY_BLOCKS_PER_CALL_MAX;
    for (let from = 0; from < share.length; ) {
      let end = from + 1;
      let bytes = share[from]!.block.length;
      while (end < share.length && end - from < idsMax) {
        bytes += share[end]!.block.length;
        if (question !== 'presence' && bytes > CALL_BYTES_MAX) break;
        end++;
      }
      const ids = share.slice(from, end).map(({ block }) => block.id);
      for (const state of await this.#call(address, ids, question)) share[from++]!.state = state;
    }
  }

  async #call(address: string, ids: Uint8Array[], question: Question): Promise<CopyFinding[]> {
    const { pool, logger } = this.#components;
    const body =
      question === 'presence'
        ? { $case: 'has' as const, value: { blockIds: ids, inFiles: true } }
        : { $case: 'verify' as const, value: { blockIds: ids, heal: question === 'heal' } };
    try {
      const reply = await pool.call(address, body, { silenceMs: CALL_TIMEOUT_MS });
      if (reply.$case === 'has' && reply.value.present.length === ids.length) {
        return reply.value.present.map((there) => (there ? 'good' : 'missing'));
      }
      if (reply.$case === 'verify' && reply.value.states.length === ids.length) {
        return reply.value.states.map(findingOf);
      }
      const detail = reply.$case === 'error' ? reply.value.message : `answered with ${reply.$case}`;
      logger.warn({ address, detail }, 'a block node did not report its copies');
    } catch (error) {
      logger.warn({ address, err: error }, 'a block node could not be reached');
    }
    return ids.map(() => 'unreachable');
  }
}

function findingOf(state: CopyState): CopyFinding {
  if (state === CopyState.GOOD) return 'good';
  return state === CopyState.MISSING ? 'missing' : 'corrupt';
}
