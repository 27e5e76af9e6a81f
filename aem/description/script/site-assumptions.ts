import type { Draft } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'

const PERSONAL_PATH =
  /^[^#]*?(?<![\w./}])((?:~|\$HOME|\$\{HOME\}|\/(?:home|Users|scratch|work|projects?|gpfs|lustre))\/[^\s"';:)]{0,60})/
const ACTIVATION = /^\s*((?:conda|mamba|micromamba|source) activate|(?:source|\.) \S{0,60}bin\/activate)\b/
const SUBMISSION = /^\s*(?:\w+=\$\()?(sbatch|qsub|bsub)\s/

/**
 * Notes the first line of each kind that relies on the submitter's machine or cluster. Without `set -e`, such a line
 * fails and the job still ends as done. The script's odd pieces name the submit directory, which is sent.
 */
export function noteSiteAssumptions(draft: Draft, pieces: readonly string[], { overrides = {} }: ReadOptions): void {
  const lines = pieces
    .map((piece, index) => (index % 2 ? '.' : piece))
    .join('')
    .split('\n')
  const noteFirst = (pattern: RegExp, text: string): void => {
    const index = lines.findIndex((line) => pattern.test(line))
    const name = pattern.exec(lines[index] ?? '')?.[1]
    if (name) draft.note({ line: index + 1, column: 1, name }, text)
  }
  noteFirst(PERSONAL_PATH, 'files outside the submit directory are not sent with the job')
  if (!draft.has('env-from') && !('env-from' in overrides))
    noteFirst(ACTIVATION, 'the node may lack this environment; --env-from builds one there')
  noteFirst(SUBMISSION, 'this does not submit to roost; chain jobs with `roost submit --dependency`')
}
