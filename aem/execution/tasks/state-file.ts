import { StateFile } from '../../../lib/common/disk/index.ts'

/** Declares state that the daemon keeps in a unit's directory across restarts. */
export function unitStateFile<State>(
  path: string,
  parse = (value: unknown): State => value as State,
): StateFile<State> {
  return new StateFile({
    path,
    parse,
    onDamage: { type: 'refuse', remedy: 'run the job again' },
    sync: false,
  })
}
