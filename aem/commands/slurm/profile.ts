import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { volumeLocationOf } from '../../../lib/common/index.ts'
import { isSystemDirectory } from '../../protocol/index.ts'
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
  const mount = volumeLocationOf(process.cwd())?.mount
  if (mount && isSystemDirectory(mount.directory))
    throw new RoostError(
      'CONFLICT',
      `nodes cannot mount ${mount.volume} at ${mount.directory}, a system directory, so ${engine} would not see the output of its jobs`,
      { hint: `mount the volume in your home directory or below /mnt, and start ${engine} there` },
    )
  const root = import.meta.url.endsWith('.ts') ? '../../..' : '..'
  const path = fileURLToPath(new URL(`${root}/${profile}`, import.meta.url))
  if (!existsSync(path))
    throw new RoostError('FILE_UNREADABLE', `${path} is missing from this installation`, {
      hint: 'install roost again',
    })
  output.line(path)
  output.document({ path })
}
