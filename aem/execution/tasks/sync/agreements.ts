import { join } from 'node:path'
import { z } from 'zod'
import type { StateFile } from '../../../../lib/common/disk/index.ts'
import { baseSchema } from '../messages.ts'
import { unitStateFile } from '../state-file.ts'

/** Contents that equal no others. */
export const UNKNOWN = 'unknown'

const size = z.int().min(0).optional()
const versions = z.object({ first: z.string(), other: z.string() })

const agreement = z.object({
  /** The last version that one node has got from the other. */
  base: baseSchema,
  /** Set if the first node has only added the end of `base` to its own file: the start that both files share. */
  common: baseSchema.optional(),
  /** Set if the first node has kept its own file, with `base` beside it. */
  isConflict: z.boolean().optional(),
  /** Set in place of a hash: a node's file has the contents of `base` if it still has this version. */
  versions: versions.optional(),
})

/** What the first node and another last agreed about a path. */
export type Agreement = z.infer<typeof agreement>

/** 0.4 recorded no hashes. Its units may still be running, and its checkpoints are never rewritten. */
const unhashed = versions
  .extend({ commonBytes: size, mergedBytes: size })
  .transform(({ first, other, commonBytes, mergedBytes }): Agreement => ({
    base: { digest: UNKNOWN, bytes: mergedBytes ?? commonBytes, isUnhashed: true },
    common: mergedBytes === undefined ? undefined : { digest: UNKNOWN, bytes: commonBytes, isUnhashed: true },
    isConflict: first === 'outdated' && mergedBytes === undefined,
    versions: { first, other },
  }))

export const agreementsSchema = z.array(z.tuple([z.string(), z.union([agreement, unhashed])]))

/** Returns where the first unit's directory keeps its agreements with another node. */
export function agreementsFileOf(directory: string, index: number): StateFile<[string, Agreement][]> {
  return unitStateFile(join(directory, `synced-${index}`), (value) => agreementsSchema.parse(value))
}

/** Makes a path that both nodes wrote a conflict again, so that the next push leaves each node its own file. */
export function reopenConflict(agreed: Agreement): Agreement {
  return agreed.isConflict ? { base: { digest: UNKNOWN } } : agreed
}
