import { posix } from 'node:path'
import type { Draft } from '../draft.ts'
import type { Batch } from './batch.ts'
import type { Directive } from './directives.ts'

/**
 * Lets a Nextflow task move to another machine. Nextflow puts `--no-requeue` into every task, and by default ends the
 * pipeline if one is cancelled. That is not its user's choice: a plain restart would find the files of the stopped attempt,
 * and that attempt's wrapper would already have reported a failure. With both prevented, a task can safely start again.
 */

/** The label by which `squeue` knows such a task. */
export const NEXTFLOW_LABEL = { name: 'engine', value: 'nextflow' } as const

/** The name of the script that Nextflow submits. */
export const NEXTFLOW_WRAPPER = '.command.run'
const TRAP = /^( *)trap on_term TERM INT USR2$/m
/** The wrapper writes `.exitcode` as it exits, which it must not do for an attempt that was only stopped. */
const QUIET_TRAP = `$1trap on_term INT USR2; trap 'trap - EXIT; on_term; exit 143' TERM`

/**
 * Prepares the task's directory for a later attempt. Once there is an exit code, Nextflow may be using the outputs.
 * Partial outputs leave the directory, because a pattern such as `**.bam` would find them anywhere in it.
 */
const PREPARE_RESTART = `if [ "$ROOST_ATTEMPT" -gt 1 ] && [ -e .command.begin ]; then
[ ! -s .exitcode ] || exit "$(cat .exitcode)"
roost_aside=$(pwd -P).attempt-$((ROOST_ATTEMPT - 1))
for roost_name in * .[!.]* ..?*; do case $roost_name in .command.* | .roost-*) continue ;; esac
[ -e "$roost_name" ] || [ -L "$roost_name" ] || continue
mkdir -p "$roost_aside" && mv "./$roost_name" "$roost_aside/" || exit
done; fi`

interface Task {
  readonly text: string
  readonly batch: Batch
}

/**
 * Returns the `--no-requeue` that Nextflow has written, if the script is the wrapper of one task and runs in that task's
 * directory. A second one would come from the user's `clusterOptions`.
 */
export function nextflowsNoRequeue(file: string, directives: readonly Directive[]): Directive | undefined {
  if (posix.normalize(file) !== NEXTFLOW_WRAPPER) return undefined
  if (directives.some(({ text }) => /(^|\s)(--array|-a|--chdir|-D)\b/.test(text))) return undefined
  return directives.find(({ text }) => text.trim() === '--no-requeue')
}

/** Adapts a task's wrapper so that it can be restarted. */
export function restartableTask({ text, batch }: Task, draft: Draft): Task {
  draft.setDefault(['labels', NEXTFLOW_LABEL.name], NEXTFLOW_LABEL.value)
  return { text: text.replace(TRAP, QUIET_TRAP), batch: { ...batch, before: [...batch.before, PREPARE_RESTART] } }
}
