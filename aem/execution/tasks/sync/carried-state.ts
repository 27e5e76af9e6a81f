import { lstatSync, readFileSync, rmSync } from 'node:fs'
import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { RoostError } from '../../../../overlay/index.ts'
import { statusSchema } from '../messages.ts'
import { agreementsFileOf, agreementsSchema, reopenConflict } from './agreements.ts'
import { CARRIED_NAME, SandboxReplica } from './sandbox-replica.ts'

/**
 * Carries the state of `SandboxSync` through a checkpoint. The restored sandboxes differ, and without it the files that
 * tasks wrote before the checkpoint would never reach the first node.
 */

interface Sandbox {
  readonly path: string
  readonly work: string
}

const CARRIED_BYTES_MAX = 256 * 1024 ** 2

const carriedSchema = z.object({
  version: z.literal([1, 2]),
  initial: z.array(z.tuple([z.string(), statusSchema.extend({ content: z.string().optional() })])),
  /** By the index of the other node. */
  agreed: z.array(agreementsSchema),
})

/** Puts the state into the sandbox while `pack` runs. */
export async function withSyncStateInside<Result>(
  { path, work }: Sandbox,
  nodesCount: number,
  pack: () => Promise<Result>,
): Promise<Result> {
  const initial = await new SandboxReplica({ path, work }, { isMovable: true }).exportInitial()
  const agreed = Array.from({ length: nodesCount }, (_, index) => agreementsFileOf(path, index).read() ?? [])
  const text = Buffer.from(JSON.stringify({ version: 2, initial, agreed }))
  if (text.length > CARRIED_BYTES_MAX) throw new RoostError('UNIT_FAILED', 'the sandbox has too many files')
  const carried = join(work, CARRIED_NAME)
  await rm(carried, { force: true })
  await using file = await open(carried, 'wx')
  try {
    // A checkpoint has only what the unit's user may read.
    await file.chmod(0o644)
    await file.writeFile(text)
    return await pack()
  } finally {
    await rm(carried, { force: true })
  }
}

/** Takes the state out of a restored sandbox. Does nothing once the unit has started. */
export async function restoreSyncState({ path, work }: Sandbox, nodesCount: number): Promise<void> {
  const replica = new SandboxReplica({ path, work }, { isMovable: true })
  const carried = join(work, CARRIED_NAME)
  const stats = lstatSync(carried, { throwIfNoEntry: false })
  if (replica.hasStarted || !stats?.isFile() || stats.size > CARRIED_BYTES_MAX) return
  const { initial, agreed } = carriedSchema.parse(JSON.parse(readFileSync(carried, 'utf8')))
  for (const [index, entries] of agreed.slice(0, nodesCount).entries())
    if (entries.length > 0)
      agreementsFileOf(path, index).writeSync(entries.map(([name, one]) => [name, reopenConflict(one)]))
  await replica.importInitial(initial)
  rmSync(carried)
}
