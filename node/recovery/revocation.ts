import { isEphemeral, splitGroupId, type PeerId } from '../../overlay/index.ts'
import { GridSurvey, type RecoveryDependencies } from './survey.ts'

/** What a revocation takes out of the grid. */
export interface Revocation {
  readonly machines: readonly PeerId[]
  /** The members whose jobs no remaining member owns afterwards. */
  readonly members: readonly PeerId[]
}

/** Something that would be lost with a revoked machine, or that could not be checked. */
export type Finding =
  | { readonly kind: 'files'; readonly text: string; readonly volume: string }
  | { readonly kind: 'results' | 'unchecked'; readonly text: string }

/**
 * Finds the files and results that only the machines of a revocation have. It asks what `roost node rm` asks about a
 * machine that is down, because nothing can be moved off a revoked one. Each finding is reported at once, so that a
 * caller that stops waiting has the earlier ones.
 */
export async function findRevocationLosses(
  parts: RecoveryDependencies,
  { machines, members }: Revocation,
  report: (finding: Finding) => void,
  signal: AbortSignal,
): Promise<void> {
  const survey = await GridSurvey.take(parts)
  const nameOf = (machine: PeerId): string => survey.names.get(machine) ?? machine
  const catalogs = survey.quorums.flatMap(({ group, best }) =>
    best && splitGroupId(group).kind === 'volume' ? best : [],
  )
  const checkFiles = async (replicas: typeof catalogs): Promise<void> => {
    for (const machine of machines) {
      signal.throwIfAborted()
      for (const [id, { losses }] of await survey.describe(replicas, machine, machines))
        for (const loss of losses) {
          const text = `${survey.titleOf(id)}, without ${nameOf(machine)}: ${loss}`
          report({ kind: 'files', text, volume: splitGroupId(id).name })
        }
    }
  }
  const checkResults = async (machine: PeerId): Promise<void> => {
    const name = nameOf(machine)
    const losses = await survey.onlyResultsOn(machine, [...machines, ...members])
    // An ephemeral machine that is off has kept nothing.
    if (!losses && !isEphemeral(parts.nodes.get(machine)))
      report({ kind: 'unchecked', text: `could not ask ${name} whether it has the only copy of job results` })
    for (const loss of losses ?? []) report({ kind: 'results', text: `${name}: ${loss}` })
  }
  const outcomes = await Promise.allSettled([
    ...Array.from(Map.groupBy(catalogs, ({ node }) => node).values(), checkFiles),
    ...machines.map(checkResults),
  ])
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
}
