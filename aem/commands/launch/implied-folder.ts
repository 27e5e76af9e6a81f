import { volumeLocationOf } from '../../../lib/common/index.ts'
import { isSystemDirectory, mergeFields, type JobFields } from '../../protocol/index.ts'

/** The fields with which a job says for itself which files it sees, or that need a sandbox. */
const EXPLICIT_FIELDS = ['stage', 'mounts', 'isolate', 'checkpoint', 'workdir', 'reserve', 'attach']

/**
 * Adds `--here` for a job that is submitted from inside a mounted volume, and for a script that was written for Slurm
 * and names no inputs.
 */
export function withImpliedFolder(raw: JobFields, isForSlurm = false): JobFields {
  const { here, in: inputs, from } = (raw['stage'] ?? {}) as JobFields
  if (isForSlurm && (here ?? inputs ?? from) === undefined) return mergeFields(raw, { stage: { here: true } })
  if (EXPLICIT_FIELDS.some((name) => raw[name])) return raw
  try {
    const mount = volumeLocationOf(process.cwd())?.mount
    return mount && !isSystemDirectory(mount.directory) ? { ...raw, stage: { here: true } } : raw
  } catch {
    // The current directory has been removed.
    return raw
  }
}
