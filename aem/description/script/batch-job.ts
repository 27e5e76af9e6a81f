import { posix } from 'node:path'
import type { Draft, Fields, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'
import { patternOf, quote, shellWord, type Template } from '../shell.ts'
import { noteActivation, type ActivatedScript } from './activation.ts'
import { STREAM_NAMES, type Batch } from './batch.ts'
import { exportVariables } from './exported-variables.ts'
import { FolderPaths, isLiteral, MAP_VARIABLE } from './folder-paths.ts'
import { setLauncher, type ScriptLaunch } from './launcher.ts'
import { modulesLoadedBy } from './module-loads.ts'

/** The time between TERM and KILL, which is Slurm's default `KillWait`. */
const GRACE_SECONDS = 30
const PERSONAL_PATH =
  /^[^#]*?(?<![\w./}])((?:~|\$HOME|\$\{HOME\}|\/(?:home|Users|scratch|work|projects?|gpfs|lustre))\/[^\s"';:)]{0,60})/
const SUBMISSION = /^\s*(?:\w+=\$\()?(sbatch|qsub|bsub)\s/

/**
 * Completes a job that runs a batch script once, in a copy of the submit directory. Call it after all directives have
 * been read, because it depends on the final working directory and variables.
 */
export function setBatchJob(
  draft: Draft,
  {
    file: scriptFile,
    script,
    text,
    batch,
    invocation,
  }: ScriptLaunch & { readonly file: string; readonly script: ActivatedScript },
  origin: Origin,
): void {
  if (draft.get(['stage', 'here']) === undefined) draft.setDefault(['stage', 'here'], true)
  if (!draft.has('tasks')) draft.setDefault(['tasks'], {})
  if (!draft.has('grace')) draft.setDefault(['grace'], GRACE_SECONDS)
  const need = modulesLoadedBy(text)
  if (need.length > 0 && !draft.has('modules')) draft.setDefault(['modules'], { need })
  if (batch.exported) exportVariables(draft, batch.exported, invocation, batch.exported.origin, text)
  const before: string[] = []
  const paths = enterDirectory(draft, batch, invocation, before)
  before.push(...mapVariables(draft, invocation, paths, batch.exported?.origin ?? origin), ...batch.before)
  const scriptPath = posix.resolve(invocation.directory ?? '/', scriptFile)
  // `$0` is a temporary copy, so scripts ask `scontrol show job` where they are.
  if (invocation.files?.isFile(scriptPath)) before.push(`export ROOST_SCRIPT=${shellWord(paths.map(scriptPath))}`)
  const streams = { ...batch.streams }
  for (const stream of STREAM_NAMES) {
    const file = streams[stream]
    if (file)
      streams[stream] = locateStream(stream, file, {
        draft,
        paths,
        invocation,
        before,
        origin: batch.origins[stream] ?? origin,
      })
  }
  setLauncher(draft, { text, batch: { ...batch, streams, before }, invocation }, origin, paths)
  if (invocation.directory !== undefined) noteSiteAssumptions(draft, paths.splitScript(text), script, invocation)
}

/** Applies the requested working directory. One of the user's outside the submit directory is sent in its place. */
function enterDirectory(draft: Draft, { chdir }: Batch, invocation: ReadOptions, before: string[]): FolderPaths {
  const paths = new FolderPaths(invocation)
  if (!chdir) return paths
  if (draft.has('workdir')) {
    draft.note(chdir.origin, 'ignored because another directive sets the working directory')
    return paths
  }
  const [inside, absolute] = [paths.inside(chdir.value), paths.absolute(chdir.value)]
  if (inside !== undefined) {
    if (inside !== '.') draft.set(['workdir'], inside, chdir.origin)
  } else if (invocation.directory !== undefined && invocation.files?.isOwnDirectory(absolute)) {
    draft.set(['stage', 'directory'], absolute, chdir.origin)
    draft.setDefault(['env', 'SLURM_SUBMIT_DIR'], invocation.directory)
    draft.note(chdir.origin, `${absolute} is sent instead of the submit directory`)
    return new FolderPaths(invocation, absolute)
  } else {
    before.push(`cd ${quote(absolute)} 2>/dev/null`)
    draft.note(
      chdir.origin,
      `if the node has ${absolute}, the job runs there and its files stay there; otherwise it runs in the submit directory`,
    )
  }
  return paths
}

/** Returns commands that map the paths in the job's variables, and that add the job's PATH to the node's. */
function mapVariables(
  draft: Draft,
  { overrides, original }: ReadOptions,
  paths: FolderPaths,
  origin: Origin,
): string[] {
  const { PATH: path, ...others } = (draft.get(['env']) ?? {}) as Fields
  const overridden = (overrides?.['env'] ?? {}) as Fields
  const commands = Object.entries({ ...others, ...overridden }).flatMap(([name, value]) => {
    const mapped = paths.map(typeof value === 'string' ? value : '')
    return isLiteral(mapped) ? [] : [`export ${quote(name)}=${shellWord(mapped)}`]
  })
  const secretCommands = [...draft.secrets].flatMap(([name, value]) => {
    const occurrences = name in overridden ? [] : paths.occurrencesIn(value)
    return occurrences.length === 0 ? [] : [`roost_map ${name} ${occurrences.map(quote).join(' ')}`]
  })
  if (secretCommands.length > 0) commands.push(MAP_VARIABLE, ...secretCommands)
  if (typeof path !== 'string' || 'PATH' in overridden) return commands
  draft.setDefault(['env'], others)
  // The first entry holds roost's srun and mpirun, which must hide those of an installed Slurm. `env-from` comes next.
  const setPath = `PATH="\${PATH%%:*}\${ROOST_ENV:+:$ROOST_ENV/bin}":${shellWord(paths.map(path))}:"\${PATH#*:}"`
  if (original && ![original.run].flat().some((word) => word.includes(setPath)))
    draft.note(origin, "using this shell's PATH, which is not the original job's; --same repeats the original")
  return [...commands, setPath]
}

interface StreamContext {
  readonly draft: Draft
  readonly paths: FolderPaths
  readonly invocation: ReadOptions
  readonly before: string[]
  readonly origin: Origin
}

/** Returns a stream's file name on the node. */
function locateStream(stream: (typeof STREAM_NAMES)[number], file: Template, context: StreamContext): Template {
  const { draft, paths, invocation, before, origin } = context
  // A NUL stands for each placeholder while the name is handled as a path.
  const name = file.map((part) => (typeof part === 'string' ? part : '\0')).join('')
  if (name.startsWith('/dev/')) return file
  const workdir = String(draft.get(['workdir']) ?? '.')
  const path = posix.isAbsolute(name) ? name : posix.join(workdir, name)
  const inside = paths.inside(path)
  if (inside !== undefined) {
    const local = paths.absolute(inside)
    if (stream !== 'input') draft.append(['stage', 'out'], patternOf(withPlaceholders(inside, file)), origin)
    else if (isLiteral(file) && (invocation.files?.isFile(local) ?? true))
      draft.addInput({ name: inside, file: local }, origin)
    return inside === path ? file : [{ variable: 'ROOST_FOLDER' }, ...withPlaceholders(`/${inside}`, file)]
  }
  const outside = withPlaceholders(paths.absolute(path), file)
  if (stream === 'input') {
    draft.note(origin, 'the file is outside the submit directory, so it must exist on the node')
    return outside
  }
  const variable = `roost_${stream}`
  before.push(
    `${variable}=${shellWord(outside)}; ${variable}=\${${variable}%/*}/; [ -w "$${variable}" ] || ${variable}=./`,
  )
  draft.note(origin, 'outside the submit directory; if the node has that directory, the file stays there')
  return [{ variable }, ...withPlaceholders(posix.basename(path), file)]
}

/** Replaces the NULs in `path` with the last placeholders of `original`. */
function withPlaceholders(path: string, original: Template): Template {
  const placeholders = original.filter((part) => typeof part !== 'string')
  const pieces = path.split('\0')
  return pieces.flatMap((piece, index) =>
    index === 0 ? [piece] : [placeholders.at(index - pieces.length) ?? '', piece],
  )
}

/**
 * Notes the first line of each kind that relies on the submitter's machine or cluster. Without `set -e`, such a line
 * fails and the job still ends as done. The script's odd pieces name the submit directory, which is sent.
 */
function noteSiteAssumptions(
  draft: Draft,
  pieces: readonly string[],
  script: ActivatedScript,
  { files, env, overrides = {} }: ReadOptions,
): void {
  const lines = pieces
    .map((piece, index) => (index % 2 ? '.' : piece))
    .join('')
    .split('\n')
  const noteFirst = (pattern: RegExp, text: string, isExempt?: (line: string) => boolean): void => {
    const index = lines.findIndex((line) => pattern.test(line) && !isExempt?.(line))
    const name = pattern.exec(lines[index] ?? '')?.[1]
    if (name) draft.note({ line: index + 1, column: 1, name }, text)
  }
  const mounts = [overrides['mounts'] ?? []].flat()
  const mounted = mounts.flatMap((one) => (typeof one === 'string' && /=(\/.*?)\/?(?::r[ow])?$/.exec(one)?.[1]) || [])
  noteFirst(PERSONAL_PATH, 'files outside the submit directory are not sent with the job', (line) => {
    const path = PERSONAL_PATH.exec(line)![1]!.replace(/^[^/]+/, () => env?.['HOME'] ?? '~')
    if (script.activates?.includes(`:${path}`)) return true
    if (mounted.some((directory) => `${path}/`.startsWith(`${directory}/`))) return true
    // The user's own files are checked at submission, when it is known whether the job runs in place.
    const isOwn = files?.isOwnDirectory(files.isFile(path) ? posix.dirname(path) : path) === true
    return (isOwn && !path.endsWith('/.bashrc')) || /^\s*(mkdir|rm) |\bactivate\b/.test(line)
  })
  noteActivation(draft, script)
  const isChild = env?.['ROOST_SUBMITS_AS'] !== undefined && !draft.has('array') && !('array' in overrides)
  const hasSbatch = isChild || draft.has('children') || 'children' in overrides
  noteFirst(
    SUBMISSION,
    'this does not submit to roost; chain jobs with `roost submit --dependency`, or allow sbatch with --children',
    (line) => hasSbatch && SUBMISSION.exec(line)?.[1] === 'sbatch',
  )
}
