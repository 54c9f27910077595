import { firstIndexWhere } from '../../base/bisect.ts';
import { isBetween, isInRange, type Position } from './identifiers.ts';
import { ANYWHERE, OwnerChoice, type Placement } from './placement.ts';
import { clockwiseOrder } from './successor-list.ts';
import type { Member, OwnersAnswer } from './types.ts';
import type { VirtualNode } from './virtual-node.ts';

/**
 * Number of members after a key among which machines of different failure domains are sought.
 * Successor lists may be as long. Suppose that one of three domains has a tenth of all virtual
 * nodes: then one key in 700,000 finds no member of it.
 */
export const PLACEMENT_MEMBERS_MAX = 128;

/**
 * The own virtual node that lies closest before `key`. `nodes` must be sorted by position and not
 * be empty.
 */
export function closestOwn(nodes: readonly VirtualNode[], key: Position): VirtualNode {
  const next = firstIndexWhere(nodes, ({ self }) => self.position >= key);
  return nodes[(next + nodes.length - 1) % nodes.length]!;
}

/**
 * The owners of `key`, or the member to ask next if the successor lists do not reach far enough.
 *
 * The owners are the first `count` distinct machines clockwise from the key that take blocks and do
 * not leave the range to others. They belong to different failure domains. If the first
 * PLACEMENT_MEMBERS_MAX members have too few domains, skipped machines fill the gaps.
 *
 * The result depends only on the ring and on `placement`. So all nodes that know both name the same
 * owners.
 */
export function ownersOf(
  nodes: readonly VirtualNode[],
  key: Position,
  count: number,
  placement: Placement = ANYWHERE,
): OwnersAnswer {
  const own = closestOwn(nodes, key);
  const { members, whole } = own.successors;
  const first = firstAtOrBehind(own, key);
  if (first === undefined && !whole) return { done: false, nextHop: closestPreceding(nodes, own, key) };
  const rangeEnd = first === undefined ? own.self.position : members[first]!.position;
  const choice = new OwnerChoice<Member>(placement, count, rangeEnd);
  let left = PLACEMENT_MEMBERS_MAX;
  const take = (member: Member): void => {
    if (left-- > 0 && !choice.settled) choice.take(member);
  };
  // In a list of the whole circle, this node itself follows the last member.
  for (let i = first ?? members.length; i < members.length; i++) take(members[i]!);
  if (whole) {
    take(own.self);
    for (let i = 0; i < (first ?? members.length); i++) take(members[i]!);
  }
  const previous =
    first === undefined ? (members.at(-1) ?? own.self) : first === 0 ? own.self : members[first - 1]!;
  // The successor list of the member right before the key reaches further. If that member is this
  // node itself, its own list has to do.
  if (!choice.settled && !whole && left > 0 && previous.nodeId !== own.self.nodeId) {
    return { done: false, nextHop: previous };
  }
  return { done: true, owners: choice.owners, rangeStart: previous.position, rangeEnd };
}

/** The first member at or after `key`. In a ring of one, that is the only member. */
export function successorOf(
  nodes: readonly VirtualNode[],
  key: Position,
): { readonly done: boolean; readonly member: Member } {
  const answer = ownersOf(nodes, key, 1);
  return answer.done ? { done: true, member: answer.owners[0]! } : { done: false, member: answer.nextHop };
}

function firstAtOrBehind(own: VirtualNode, key: Position): number | undefined {
  const { members } = own.successors;
  const start = own.self.position;
  const last = members.at(-1);
  if (last === undefined || !isInRange(start, key, last.position) || key === start) return undefined;
  return firstIndexWhere(members, ({ position }) => isInRange(start, key, position));
}

/** The known member that lies closest before `key`, from successor lists and fingers. */
function closestPreceding(nodes: readonly VirtualNode[], own: VirtualNode, key: Position): Member {
  let best: Member | undefined;
  const consider = (member: Member): void => {
    if (member.nodeId === own.self.nodeId || !isBetween(own.self.position, member.position, key)) return;
    if (best === undefined || clockwiseOrder(own.self.position, best.position, member.position) < 0) {
      best = member;
    }
  };
  for (const node of nodes) {
    node.successors.members.forEach(consider);
    node.fingers.forEach(consider);
  }
  return best ?? own.successors.members.at(-1) ?? own.self;
}
