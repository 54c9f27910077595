import { GrantAdmission } from '../../../src/server/meta/leader/coherence/grant-admission.ts';
import { ImplicitDelegations } from '../../../src/server/meta/leader/coherence/implicit-delegations.ts';
import { ReservedInos } from '../../../src/server/meta/leader/coherence/reserved-inos.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import type { Mutation } from './mutation.ts';

type Components = ConstructorParameters<typeof GrantAdmission>[0];

/** Only `admitGrant` gets the wrong facts. The rest of the leader is unchanged. */
const misinformed = (wrong: (real: Components) => Partial<Components>): Mutation => ({
  methods: (mock) =>
    plantParts(mock, {
      GrantAdmission: class extends GrantAdmission {
        constructor(real: Components) {
          super({ ...real, ...wrong(real) });
        }
      },
    }),
});

/** Missing checks in `admitGrant`. A foolish policy advises the grants that they should refuse. */
export const ADMISSION_MUTATIONS = {
  'admit-outside-subtree': misinformed(() => ({ parents: { isInside: async () => true } })),
  'admit-under-implicit': misinformed(({ replica }) => ({
    implicit: new ImplicitDelegations(replica.state, new ReservedInos()),
  })),
};
