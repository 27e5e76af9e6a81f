import { setTimeout as delay } from 'node:timers/promises'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../../overlay/index.ts'
import type { RolloutDetails } from '../../service/rollout/index.ts'
import { getRollout } from './read.ts'
import { adviceOn, countsText, nodeLines } from './text.ts'

const POLL_MS_MIN = 500
const POLL_MS_PER_NODE = 2
/** How long the daemon or the group may be unreachable. The rollout itself may be restarting them. */
const OUTAGE_MS_MAX = 600_000
const PENDING_LINES_MAX = 3

/** Prints each change until a rollout comes to rest. Throws unless every machine is done, or skipped by an admin. */
export async function follow(context: CommandContext, first: RolloutDetails): Promise<void> {
  const { output } = context
  const report = reporter(context)
  let rollout = first
  for (report(rollout); isMoving(rollout); report(rollout)) rollout = await next(context, rollout)
  const { id, state, nodes, nodesCount, counts } = rollout
  const summary = `rollout ${id} ${state}: ${countsText(rollout)}`
  if (state === 'completed' && (counts['done'] ?? 0) + (counts['skipped'] ?? 0) === nodesCount) {
    output.document(rollout)
    return output.line(summary)
  }
  const [cause] = nodeLines(nodes.filter((node) => node.state === 'failed'))
  throw new RoostError('ROLLOUT_INCOMPLETE', cause ? `${summary}; ${cause}` : summary, {
    hint: adviceOn(rollout) ?? `see \`roost fleet rollout status ${id}\``,
    data: { id, state, counts },
  })
}

function isMoving({ state, counts }: RolloutDetails): boolean {
  if (state === 'completed') return ['pending', 'retrying', 'draining', 'updating'].some((one) => counts[one])
  return state === 'running'
}

function reporter({ output }: CommandContext): (rollout: RolloutDetails) => void {
  const printed = new Map<string, string>()
  const isNews = (key: string, text: string): boolean => printed.get(key) !== text && Boolean(printed.set(key, text))
  return (rollout) => {
    const { nodes } = rollout
    const isBlocked = !nodes.some(({ state }) => state === 'draining' || state === 'updating')
    const changed = nodes
      .filter(({ state, detail }) => state !== 'pending' || (isBlocked && detail))
      .filter(({ id, state, detail }) => isNews(id, `${state} ${detail}`))
    const { pending = [], others = [] } = Object.groupBy(changed, ({ state }) =>
      state === 'pending' ? state : 'others',
    )
    const progress = `[${nodes.filter(({ state }) => state === 'done').length}/${nodes.length}]`
    for (const line of [...nodeLines(others), ...nodeLines(pending).slice(0, PENDING_LINES_MAX)])
      output.progress(`${progress} ${line}`)
    const advice = isMoving(rollout) && adviceOn(rollout)
    if (advice && isNews('advice', advice)) output.progress(advice)
  }
}

async function next(context: CommandContext, { id, nodesCount }: RolloutDetails): Promise<RolloutDetails> {
  const { signal, output } = context
  const untilMs = performance.now() + OUTAGE_MS_MAX
  for (let isFirst = true; ; isFirst = false)
    try {
      await delay(Math.max(POLL_MS_MIN, nodesCount * POLL_MS_PER_NODE), undefined, { signal })
      return await getRollout(context, String(id))
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      const isOutage = /UNREACHABLE|TIMEOUT|CONNECTION_LOST|BUSY|CANCELLED/.test(code)
      if (signal.aborted || !isOutage || performance.now() > untilMs) {
        const hint = `rollout ${id} continues; see \`roost fleet rollout status\`, or \`pause\` it`
        if (signal.aborted) throw new RoostError('CANCELLED', 'stopped following the rollout', { hint })
        output.progress(hint, 'warning')
        throw thrown
      }
      if (isFirst) output.progress(`${message}; trying again`)
    }
}
