import { shellWord } from '../../../../overlay/index.ts'
import { oneLine } from '../../../../lib/terminal/index.ts'
import { NO_MAJORITY, SILENT, TARGET_STATES } from '../../protocol/index.ts'
import type { RolloutDetails, RolloutView } from '../../service/rollout/index.ts'
import { foldNames } from '../agent/index.ts'

type Change = Pick<RolloutView, 'version' | 'action'>

export function changeText({ version, action }: Change): string {
  return action === undefined ? `version ${version}` : `action ${oneLine(action)}`
}

export function planText(plan: Change & Pick<RolloutView, 'nodesCount' | 'batchCount' | 'minAvailableCount'>): string {
  const { nodesCount, batchCount, minAvailableCount } = plan
  const minimum = minAvailableCount > 0 ? `, keeping ${minAvailableCount} in service` : ''
  return `${changeText(plan)} on ${nodesCount} ${nodesCount === 1 ? 'machine' : 'machines'}, ${batchCount} at a time${minimum}`
}

export function countsText({ counts, nodesCount }: RolloutView): string {
  const others = TARGET_STATES.filter((state) => state !== 'done' && counts[state])
  return [`${counts['done'] ?? 0} of ${nodesCount} done`, ...others.map((state) => `${counts[state]} ${state}`)].join(
    ', ',
  )
}

/** Returns one line for all machines with the same state and detail. */
export function nodeLines(nodes: RolloutDetails['nodes']): string[] {
  const groups = Map.groupBy(nodes, ({ state, detail }) => (detail ? `${state} (${oneLine(detail)})` : state))
  return Array.from(groups, ([text, group]) => `${foldNames(group)}: ${text}`)
}

/** Says what an admin can do about a rollout that does not advance by itself. */
export function adviceOn({ id, state, nodes, action }: RolloutDetails): string | undefined {
  const resume = `roost fleet rollout resume ${id}`
  const skip = (name: string): string => `\`roost fleet rollout skip --id ${id} ${shellWord(oneLine(name))}\``
  const failed = nodes.find((node) => node.state === 'failed')
  const lost = nodes.find((node) => node.state === 'updating' && node.detail === SILENT)
  if (state === 'cancelled' && lost)
    return `${oneLine(lost.name)} can hold up later rollouts until it is back, or you run ${skip(lost.name)}`
  if (state === 'cancelled') return failed && '`roost fleet undrain` returns the machines that failed to service'
  if (failed) {
    const [handle] = /^rollout-[\w-]+/.exec(failed.detail ?? '') ?? []
    const output = handle ? `\`roost fleet actions --all ${handle}\` prints the output; ` : ''
    return `${output}roll out a fix, retry with \`${resume}\`, or first ${skip(failed.name)}`
  }
  if (state === 'failed' || state === 'paused') return `continue with \`${resume}\``
  const active = nodes.filter((node) => node.state === 'draining' || node.state === 'updating')
  const stuck = active.length > 0 ? active : nodes
  if (stuck.some(({ detail }) => detail?.endsWith(NO_MAJORITY)))
    return `if that lasts, \`${resume} --allow-outage\` accepts the risk`
  // A profile rollout passes over pending machines by itself, and skipping would keep them from catching up.
  const silent = stuck.find((node) => node.detail === SILENT && (node.state !== 'pending' || action !== undefined))
  if (silent) return `if ${oneLine(silent.name)} does not come back, run ${skip(silent.name)}`
  const missed = nodes.filter((node) => node.state === 'missed')
  if (missed.length === 0) return undefined
  if (action === undefined) return 'machines that missed it catch up when they are back'
  return `repeat the action with --where for the machines that were away: ${foldNames(missed)}`
}
