import { ChangeLog } from '../../../src/client/meta/write-behind/log/change-log.ts';
import { DefaultHolderPolicy } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import { ClientDowngrades } from '../../../src/client/meta/write-behind/rights/downgrades.ts';
import { ExplicitDelegations } from '../../../src/client/meta/write-behind/rights/explicit-delegations.ts';
import { HeldDelegations } from '../../../src/client/meta/write-behind/rights/held-delegations.ts';
import { Moves } from '../../../src/client/meta/write-behind/rights/moves.ts';
import { ClientSharedFiles } from '../../../src/client/meta/write-behind/rights/shared-files.ts';
import type { WriteBehindParts } from '../../../src/client/meta/write-behind/write-behind.ts';
import type { TenureEvent } from '../../../src/core/coherence/holder.ts';
import type { Granted, Inodes, Look, Looked } from '../../../src/gen/ringfs/v1/meta.ts';

/** The default policy, without its requests for delegations of one scope. This is no mistake. */
export function withoutRequests(unwanted: 'directory' | 'tree'): WriteBehindParts {
  class Modest extends DefaultHolderPolicy {
    override requests(directory: number, scope: typeof unwanted): boolean {
      return scope !== unwanted && super.requests(directory, scope);
    }
  }
  return { policy: (facts) => new Modest(facts) };
}

/** The holder goes on using the delegations that `keeps` selects, after it has returned them. */
const keeping = (keeps: (explicit: ExplicitDelegations, ino: number) => boolean): WriteBehindParts => ({
  ExplicitDelegations: class extends ExplicitDelegations {
    override step(ino: number, event: TenureEvent): void {
      if (event === 'return' && keeps(this, ino)) return;
      if (event !== 'settle' || this.stateOf(ino) === 'Returning') super.step(ino, event);
    }
  },
});

function named<Name extends string>(mistakes: Record<Name, WriteBehindParts>) {
  const entries = Object.entries(mistakes).map(([name, parts]) => [name, { parts }]);
  return Object.fromEntries(entries) as Record<Name, { parts: WriteBehindParts }>;
}

/** Planted mistakes of a holder of delegations. Each replaces one part of its `WriteBehind`. */
export const HOLDER_MISTAKES = named({
  'keep-returned-file': keeping(({ files }, ino) => files.has(ino)),
  'outstay-turn': keeping((explicit, ino) => explicit.stateOf(ino) === 'Recalling'),
  /** The holder does not note which of its reserved inode numbers it has used. */
  'reuse-numbers': {
    HeldDelegations: class extends HeldDelegations {
      override used = (): void => undefined;
    },
  },
  /** A directory keeps its implicit delegation when it moves out of its root. */
  'move-with-cover': {
    HeldDelegations: class extends HeldDelegations {
      override isImplicit = (): boolean => false;
    },
  },
  /** An implicit delegation outlives the delegation below which its inode has got a name. */
  'covers-apart': {
    HeldDelegations: class extends HeldDelegations {
      override join = (): void => undefined;
    },
  },
  /** An implicit delegation includes a file that other clients may know. */
  'hide-known-file': {
    HeldDelegations: class extends HeldDelegations {
      override expose = (): void => undefined;
    },
  },
  /** A rename ignores the queued renames that it can overtake. */
  'ignore-queued-renames': {
    Moves: class extends Moves {
      override queuing = (): number[] => [];
    },
  },
  /** A program gets an answer that lacks the pending edits of its directory. */
  'never-flush-entries': {
    ChangeLog: class extends ChangeLog {
      override touchesEntriesOf = (): boolean => false;
    },
  },
  /** The holder answers a flush callback before the cluster has its changes. */
  'lend-unsent': {
    ChangeLog: class extends ChangeLog {
      override giveBack(inos: readonly number[] | 'all'): Promise<void> {
        const answered = super.giveBack(inos);
        return inos.length === 0 ? Promise.resolve() : answered;
      }
    },
  },
  /** The holder upgrades without waiting until the leases of the readers are recalled. */
  'reclaim-alone': {
    ClientDowngrades: class extends ClientDowngrades {
      override upgrade = (): Promise<void> => Promise.resolve(this.upgraded({ inos: [] }));
    },
  },
  /** The upgrade of one directory makes all directories Exclusive. */
  'reclaim-all': {
    ClientDowngrades: class extends ClientDowngrades {
      override upgraded = (): void => super.upgraded({ inos: [] });
    },
  },
  /** The holder answers a flush callback, and goes on as if all its directories were busy. */
  'lend-busy': {
    ClientDowngrades: class extends ClientDowngrades {
      override flushCallback(request: Look): Promise<Looked> {
        const answer = super.flushCallback(request);
        this.upgraded({ inos: [] });
        return answer;
      }
    },
  },
  /** A file stays exclusive from an earlier delegation of its directory. */
  'own-past-grant': {
    ClientDowngrades: class extends ClientDowngrades {
      override granted = (grant: Granted): void => super.granted({ ...grant, delegations: [] });
    },
  },
  /** After the upgrade of a directory, the holder changes the files that stay Shared. */
  'change-lent-files': {
    ClientSharedFiles: class extends ClientSharedFiles {
      override has = (): boolean => false;
    },
  },
  /** A file stays exclusive over a downgrade of its directory. */
  'own-past-loan': {
    ClientSharedFiles: class extends ClientSharedFiles {
      override update = (directories: Inodes | undefined): void => super.update(directories, () => false);
    },
  },
});
