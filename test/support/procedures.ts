import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { until, type Machine } from './machine.ts'

export const WAIT_MS = 120_000

/** Returns the commands in a section of docs/operations/upgrade.md, each with the machine that its comment names. */
export function documentedSteps(heading: string): { readonly line: string; readonly on: string }[] {
  const page = readFileSync(join(import.meta.dirname, '../../docs/operations/upgrade.md'), 'utf8')
  const section = page.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`)) ?? ''
  const steps = Array.from(section.matchAll(/^roost (.*?) +# on (\w+)$/gm), ([, line = '', on = '']) => ({ line, on }))
  if (steps.length === 0) throw new Error(`the section "${heading}" has no commands`)
  return steps
}

/** Waits until a volume's catalog has three voters, and a repair round has found three copies of every object. */
export async function untilVolumeIsWhole(machine: Machine, volume: string): Promise<void> {
  const isWhole = async (): Promise<boolean> =>
    (await machine.ask(`/xfs/volumes/${volume}/catalog`).catch(() => ({}))).replicas?.length === 3 &&
    (await machine.run('fs', 'health', volume, '--now')).stdout.includes('all have 3 copies')
  await until(`${volume} is on three machines`, isWhole, WAIT_MS)
}

/** Waits until a machine reports this many groups without a quorum, and has examined every live machine. */
export function untilLost(machine: Machine, count: number): Promise<void> {
  const isReported = async (): Promise<boolean> => {
    const { groups, warnings } = await machine.ask('/vo/recovery')
    return groups.length === count && warnings.length === 0
  }
  return until(`${count} groups have no quorum`, isReported, WAIT_MS)
}

/** Waits until `follower` has every entry that the groups of `others` have now, and votes among three in each. */
export async function untilCaughtUp(follower: Machine, others: readonly Machine[]): Promise<void> {
  const replicasOf = async (machine: Machine): Promise<any[]> => (await machine.ask('/node/replicas', {})).replicas
  const wanted = (await Promise.all(others.map(replicasOf))).flat()
  const hasAll = (own: any[]): boolean =>
    wanted.every(({ id, lastIndex }) =>
      own.some(
        (one) => one.id === id && one.lastIndex >= lastIndex && one.state !== 'learner' && one.voters.length === 3,
      ),
    )
  await until('the replicas have caught up', async () => hasAll(await replicasOf(follower)), WAIT_MS)
}
