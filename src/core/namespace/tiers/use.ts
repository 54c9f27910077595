import type { Form, TierUse } from '../../../gen/ringfs/v1/tiers.ts';
import { fragmentBytes } from '../../tiers/tier.ts';

/** The totals of one tier, while forms are added and taken away. */
export class UseSum {
  readonly #totals: Omit<TierUse, 'nodes'>;
  readonly #nodes: Map<string, { readonly fragments: number; readonly bytes: number }>;

  constructor(use: TierUse | undefined) {
    const { nodes = [], forms = 0, contentBytes = 0, storedBytes = 0, deadForms = 0 } = use ?? {};
    this.#totals = { forms, contentBytes, storedBytes, deadForms };
    this.#nodes = new Map(nodes.map(({ node, ...sums }) => [node, sums]));
  }

  add(form: Form, sign: 1 | -1): void {
    const totals = this.#totals;
    totals.forms += sign;
    totals.contentBytes += sign * form.length;
    totals.storedBytes +=
      sign * (form.dataFragments === 0 ? form.size : form.fragments.length * fragmentBytes(form));
    for (const { node } of form.fragments) {
      const { fragments = 0, bytes = 0 } = this.#nodes.get(node) ?? {};
      this.#nodes.set(node, { fragments: fragments + sign, bytes: bytes + sign * fragmentBytes(form) });
    }
  }

  addDead(sign: 1 | -1): void {
    this.#totals.deadForms += sign;
  }

  get use(): TierUse {
    const nodes = [...this.#nodes].flatMap(([node, sums]) => (sums.fragments === 0 ? [] : { node, ...sums }));
    return { ...this.#totals, nodes: nodes.sort((a, b) => (a.node < b.node ? -1 : 1)) };
  }
}
