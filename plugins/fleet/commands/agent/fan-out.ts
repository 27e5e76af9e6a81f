import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError, Semaphore } from '../../../../overlay/index.ts'
import { ProgressLine } from '../../../../lib/terminal/index.ts'
import type { ActionReport, Target } from '../../service/agent/index.ts'
import { request } from '../requests.ts'
import { foldNames } from './host-list.ts'

export const FANOUT_DEFAULT = 32

/** A machine's answer, or why there is none. */
export interface NodeResult {
  readonly id: string
  readonly name: string
  readonly actions: readonly ActionReport[]
  readonly error?: { readonly code: string; readonly message: string }
}

/** Returns the machines that match `where` or, by default, all that may be enrolled. */
export async function selectTargets(context: CommandContext, where: string | undefined): Promise<Target[]> {
  const { targets, warnings = [] } = await request<{ targets: Target[]; warnings?: string[] }>(
    context,
    'POST',
    '/targets',
    { where: where ?? 'true' },
  )
  for (const warning of warnings) context.output.progress(`--where: ${warning}`, 'warning')
  if (where !== undefined) return targets
  const skipped = targets.filter(({ isEnrolled }) => isEnrolled === false)
  if (skipped.length === targets.length)
    throw new RoostError('NOT_ENROLLED', 'no machine is enrolled', { hint: 'run `roost fleet enroll` on each machine' })
  if (skipped.length > 0) context.output.progress(`skipping ${foldNames(skipped)}: not enrolled`, 'warning')
  return targets.filter(({ isEnrolled }) => isEnrolled !== false)
}

/** Calls `ask` for up to `fanout` machines at a time. After Ctrl-C it starts no further calls. */
export async function fanOut(
  { output, signal }: CommandContext,
  targets: readonly Target[],
  ask: (node: string) => Promise<readonly ActionReport[]>,
  fanout = FANOUT_DEFAULT,
): Promise<NodeResult[]> {
  const [slots, active] = [new Semaphore(fanout), new Set<Target>()]
  let doneCount = 0
  const visit = async (target: Target): Promise<NodeResult> => {
    const { id, name, isUp, isEnrolled } = target
    active.add(target)
    try {
      if (isEnrolled === false) throw new RoostError('NOT_ENROLLED', 'not enrolled')
      if (!isUp) throw new RoostError('PEER_UNREACHABLE', 'unreachable')
      if (signal.aborted) throw new RoostError('CANCELLED', 'not started')
      return { id, name, actions: await ask(id) }
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      return { id, name, actions: [], error: { code, message: code === 'PEER_UNREACHABLE' ? 'unreachable' : message } }
    } finally {
      active.delete(target)
      doneCount++
    }
  }
  using progress = new ProgressLine(output)
  const text = (): string => `${doneCount} of ${targets.length} done; waiting for ${foldNames([...active])}`
  const timer = setInterval(() => progress.update(text), 200)
  return await Promise.all(targets.map((target) => slots.run(() => visit(target)))).finally(() => clearInterval(timer))
}
