import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { BATCH_SYSTEMS, BatchQueue } from '../../../../aem/execution/index.ts'
import { quoted } from '../../../../aem/execution/system/programs.ts'
import { providePrograms } from './fixture.ts'

/**
 * Returns a queue whose commands replay `recorded/<system>.txt`, in which each `$ command` line is followed by its
 * output. Any other call fails.
 */
export function recordedQueue(system: string, { partition }: { readonly partition?: string } = {}): BatchQueue {
  const programs: Record<string, string> = {}
  const session = readFileSync(join(import.meta.dirname, 'recorded', `${system}.txt`), 'utf8')
  for (const entry of session.split(/^\$ /m).slice(1)) {
    const [, program, words, output] = /^(\S+) ?(.*)\n([^]*)$/.exec(entry)!
    programs[program!] ??= ''
    programs[program!] += `[ "$*" = ${quoted(words!)} ] && printf %s ${quoted(output!)} && exit\n`
  }
  for (const program of Object.keys(programs)) programs[program] += 'echo "not recorded: $*" >&2\nexit 1'
  providePrograms(programs)
  return new BatchQueue(BATCH_SYSTEMS[system]!, { partition, options: [] })
}
