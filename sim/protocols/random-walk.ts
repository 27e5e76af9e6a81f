/**
 * Parallel random walks on an unstructured overlay, with the usual improvements: a visited node answers for its whole
 * Cyclon view (one-hop replication), and the origin steers the walkers, so that they never revisit a node, survive dead
 * ones and stop as soon as there are enough results. A walk cannot tell that it has seen every match, so it ends after a
 * number of steps that is derived from the grid's size.
 */
import { type CallEnv, type PeerId, sample } from '../../overlay/env/index.ts'
import { ignoreEvents } from '../engine/index.ts'
import { type Address, addressOf, Confirmations } from './confirmations.ts'
import { Cyclon, CYCLON_PARAMETERS, cyclonWire } from './cyclon.ts'
import {
  type DiscoveryProtocol,
  type FindRequest,
  type Found,
  type NodeContext,
  PATIENT_MS,
  CALL_OPTIONS,
} from './protocol.ts'
import { callWire } from './wires.ts'

/** A visited node's answer: the matches that it knows, and random neighbours at which to continue. */
interface Step {
  readonly matches: readonly Address[]
  readonly next: readonly Address[]
}

interface Walk {
  readonly node: NodeContext
  readonly env: CallEnv<string, Step>
  readonly walkers: number
  readonly stepCountMax: number
}

const walkWire = callWire<string, Step>('/baseline/walk/1')

/** A step offers several neighbours, because some are dead or were visited. */
const NEXT_COUNT = 3

export const randomWalk: DiscoveryProtocol<'walkers' | 'coverage' | keyof typeof CYCLON_PARAMETERS> = {
  name: 'random-walk',
  parameters: {
    ...CYCLON_PARAMETERS,
    walkers: { default: 16, min: 1, max: 1_000 },
    // A full walk sees each machine this many times on average, and misses about e^-coverage of them.
    coverage: { default: 5, min: 0.01, max: 100, isReal: true },
  },
  queryWires: [walkWire.id],
  timeoutMs: PATIENT_MS,
  setup: ({ nodesCount, parameters }) => ({
    startNode(node) {
      const { walkers, coverage, view } = parameters
      const cyclon = new Cyclon(node, parameters)
      node.host.mount(cyclonWire, cyclon, ignoreEvents)
      const step = (where: string, nextCount: number): Step => {
        const neighbours = cyclon.view.map(({ profile }) => profile)
        return {
          matches: [node.profile, ...neighbours]
            .filter(({ attributes }) => node.matches(where, attributes))
            .map(addressOf),
          next: sample(neighbours, nextCount, node.host.runtime.rng).map(addressOf),
        }
      }
      const env = node.host.serve(walkWire, { answer: (_from, where) => step(where, NEXT_COUNT) })
      const stepCountMax = Math.ceil((coverage * nodesCount) / view)
      return {
        find: (query) => walk({ node, env, walkers, stepCountMax }, query, step(query.where, view)),
        storedCount: () => cyclon.view.length,
        // Each shuffle carries the current profile.
        update() {},
      }
    },
  }),
}

async function walk({ node, env, walkers, stepCountMax }: Walk, query: FindRequest, first: Step): Promise<Found> {
  const deadlineMs = env.nowMs + query.timeoutMs
  const results = new Confirmations(node, env, query)
  const known = new Set([env.self])
  /** Unvisited nodes, newest last, so that a walker continues from where it is and backtracks at a dead end. */
  const frontier: PeerId[] = []
  let contactCount = 0
  let failedCount = 0
  const steps = new Set<Promise<unknown>>()
  const take = ({ matches, next }: Step): void => {
    results.add(matches)
    for (const { peer } of next) {
      if (!known.has(peer)) frontier.push(peer)
      known.add(peer)
    }
  }
  const mayStep = (): boolean =>
    results.missingCount > 0 &&
    frontier.length > 0 &&
    contactCount - failedCount < stepCountMax &&
    env.nowMs < deadlineMs
  take(first)
  while (!results.isComplete && (mayStep() || steps.size > 0 || results.isWaiting)) {
    while (mayStep() && steps.size < walkers) {
      const peer = frontier.pop()!
      contactCount++
      const step: Promise<unknown> = env
        .call(peer, query.where, CALL_OPTIONS)
        .then(take, () => failedCount++)
        .then(() => steps.delete(step))
      steps.add(step)
    }
    await Promise.race([...steps, results.changed()])
  }
  return { peers: results.confirmed }
}
