import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { usageError } from '../../slurm/index.ts'

const PROFILES: ReadonlyMap<string, string> = new Map([
  ['snakemake', 'examples/workflows/snakemake'],
  ['nextflow', 'examples/workflows/nextflow.config'],
])

/** `roost slurm profile ENGINE`: prints where the engine's settings are installed. */
export function printProfile({ output }: CommandContext, engine: string): void {
  const profile = PROFILES.get(engine)
  if (profile === undefined)
    throw usageError(`there is no profile for ${engine}; expected ${[...PROFILES.keys()].join(' or ')}`)
  const root = import.meta.url.endsWith('.ts') ? '../../..' : '..'
  const path = fileURLToPath(new URL(`${root}/${profile}`, import.meta.url))
  if (!existsSync(path))
    throw new RoostError('FILE_UNREADABLE', `${path} is missing from this installation`, {
      hint: 'install roost again',
    })
  output.line(path)
  output.document({ path })
}
