// Says what to add when a job has failed for lack of a program or of a file outside its folder.
import { statSync } from 'node:fs'
import { basename, relative, resolve } from 'node:path'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { shellWord } from '../../../overlay/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { isSystemDirectory, type JobEvent } from '../../protocol/index.ts'
import { jobEvents, nodesText } from '../../client/index.ts'
import { EXIT_NOT_FOUND } from './likely-causes.ts'

const PATHS_SHOWN_MAX = 3
/** How C, Python, R, Java and the shells report a missing file. */
const NO_SUCH_FILE = /no such file|not found|does not exist|cannot open|can't open/i
const OUTWARD_PATH = /(?<![^\s'"`‘(=])(?:\.\.)?\/[^\s'"`’:,()]+/g
/** The messages of bash, dash and the launcher, with the program's name. */
const NO_SUCH_PROGRAM = /(?:^|: )([\w.+-]+): (?:command not found|not found|No such file or directory)$/gm

/** Names the machines that lack a program, if a job has failed for that reason. `errors` is the end of its stderr. */
export async function hintAtProgram(context: CommandContext, id: string, exitCode: number, errors = ''): Promise<void> {
  if (exitCode !== EXIT_NOT_FOUND) return
  const nodes = new Set<string>()
  try {
    for await (const entry of jobEvents(context, id, { from: 1, follow: false }))
      for (const event of entry.type === 'elements' ? entry.events.map((one) => one.event) : [entry])
        if (isNotFound(event)) nodes.add(event.node)
  } catch {
    // The failure itself has been reported, and only the hint is lost.
  }
  if (nodes.size === 0) return
  const program = [...errors.matchAll(NO_SUCH_PROGRAM)].at(-1)?.[1] ?? 'a program'
  context.output.progress(
    `${program} was not found on ${await nodesText(context, [...nodes])}; bring it with --in, --env-from or --container, or choose another machine with --where`,
    'warning',
  )
}

function isNotFound(event: JobEvent): event is Extract<JobEvent, { type: 'unit-exited' }> {
  return event.type === 'unit-exited' && event.exit.kind === 'exited' && event.exit.code === EXIT_NOT_FOUND
}

/** Returns a hint for each path outside `directory` that a job's errors call missing, and that is the user's file here. */
export function outsidePathHints(errors: string, directory: string): string[] {
  const lines = errors.split('\n').filter((line) => NO_SUCH_FILE.test(line))
  const paths = new Set(lines.flatMap((line) => line.match(OUTWARD_PATH) ?? []))
  return [...paths]
    .filter((path) => isOwnAndOutside(resolve(directory, path), directory))
    .slice(0, PATHS_SHOWN_MAX)
    .map(
      (path) =>
        `${path} is outside the job's folder; add \`--in ${shellWord(path)}\`, and have the job read it as ${basename(path)}`,
    )
}

/** A job's output must not get its user to send something private, so hidden files and directories are left out. */
function isOwnAndOutside(path: string, directory: string): boolean {
  if (isWithin(path, directory) || isWithin(directory, path) || isSystemDirectory(path)) return false
  if (
    relative(directory, path)
      .split('/')
      .some((name) => /^\.[^.]/.test(name))
  )
    return false
  try {
    return statSync(path).uid === process.getuid?.()
  } catch {
    // It is missing here too.
    return false
  }
}
