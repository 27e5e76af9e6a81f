import { existsSync, opendirSync, readFileSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, dirname, join, matchesGlob, relative, resolve } from 'node:path'
import { isWithin } from '../data/disk/index.ts'
import { ignoredIn } from '../data/folders/scan/index.ts'
import { activePrefix, isInPlace, isSystemDirectory, type JobDescription } from '../protocol/index.ts'

/** A job's command as the user wrote it. */
export interface TypedCommand {
  /** Shell code: a command line or a script. */
  readonly code?: string | undefined
  /** A program with its arguments, or a script's arguments. */
  readonly words?: readonly string[] | undefined
  /** The environment that a script activates. The script's reader reports on it. */
  readonly activates?: string | undefined
}

export interface UnsentNote {
  readonly text: string
  /** Set if it is printed only when it is news. */
  readonly topic?: string
}

const WORDS_COUNT_MAX = 2_000
const SCRIPT_BYTES_MAX = 64 * 1024
const PATHS_SHOWN_MAX = 5

/** Commands whose arguments need not exist. */
const NOT_READING = /^(echo|printf|mkdir|rm|rmdir|touch|tee|test|\[\[?|ssh|make|module|git|wget|curl)$/
/** Options, variables and directories that are named for what a program writes. */
const OUTPUT = /^-o$|>$|(^|[-_.])(out(put)?|save|log|result|dest|cache|te?mp|checkpoint)s?([-_]?(dir|file|path|to))?$/i

/** Returns warnings about what a command uses on this machine, but will not find on another. */
export function unsentNotes(
  typed: TypedCommand,
  job: JobDescription,
  env: NodeJS.ProcessEnv,
  sentResults?: ReadonlySet<string>,
): UnsentNote[] {
  if (isInPlace(job.stage) && !job.stage.mounted) return []
  const directory = job.stage.directory ?? process.cwd()
  const commands = [...commandsIn(typed.code ?? '', env['HOME'] ?? homedir()), typed.words ?? []]
  const notes: UnsentNote[] = []
  const prefix = job.envFrom || job.container ? undefined : activePrefix(env)
  const { activates } = typed
  if (prefix !== undefined && !activates && usesEnvironment(commands.flat(), prefix, directory))
    notes.push({
      text: `the active environment ${prefix} is not sent; add --env-from active to run with its packages`,
      topic: `active environment ${prefix} in ${directory}`,
    })
  const missing = pathsReadBy(commands, directory, job.workdir).filter(
    (path) => !isProvided(path, job, directory) && !sentResults?.has(relative(directory, path)),
  )
  const written = new Set(commands.flat())
  // Without a folder, an absolute path is meant for the node.
  const meant = missing.filter(
    (path) => (job.stage.here || !written.has(path)) && !(activates && servesActivation(path, activates)),
  )
  const isIgnored = ignoredIn(directory)
  for (const [reason, paths] of Map.groupBy(meant, (path) => whyMissing(path, job, directory, isIgnored))) {
    const names = paths
      .slice(0, PATHS_SHOWN_MAX)
      .map((path) => (isWithin(path, directory) ? relative(directory, path) : path))
    const more = paths.length > names.length ? ` and ${paths.length - names.length} more` : ''
    if (reason !== undefined) notes.push({ text: `${reason}: ${names.join(', ')}${more}` })
  }
  return notes
}

function servesActivation(path: string, activates: string): boolean {
  return activates.includes(`:${path}`) || /\/(activate|conda\.sh)$/.test(path) || existsSync(join(path, 'conda-meta'))
}

function whyMissing(
  path: string,
  { stage, container }: JobDescription,
  directory: string,
  isIgnored: (path: string) => boolean,
): string | undefined {
  const isInside = isWithin(path, directory)
  if (!stage.here)
    return isInside && !container && statSync(path).isFile()
      ? 'files that the job names but will not have (add --here or --in PATH)'
      : undefined
  if (isInside ? !isIgnored(path) : !isPersonal(path)) return undefined
  if (
    basename(dirname(path)) === 'bin' &&
    ['pyvenv.cfg', 'conda-meta'].some((name) => existsSync(join(path, '../..', name)))
  )
    return 'programs of a local environment (use --env-from, which activates it and puts them on the PATH)'
  if (!isInside)
    return 'outside the folder, and missing unless the node shares them (add --in PATH, and use the base name)'
  // Earlier jobs may write any of the ignored files.
  return stage.results ? undefined : 'ignored files that the job names (add --in PATH if it reads them)'
}

/** Splits shell code roughly into commands and words. */
function commandsIn(code: string, home: string): string[][] {
  const commands: string[][] = [[]]
  const tokens = code.replaceAll('\\\n', ' ').matchAll(/#.*|[\n;&|()>]|(?:"[^"]*"|'[^']*'|[^\s;&|()<>"'])+/g)
  for (const [token] of [...tokens].slice(0, WORDS_COUNT_MAX))
    if (/^([#\n;&|()]|(if|then|else|do|while|until|!)$)/.test(token)) commands.push([])
    else commands.at(-1)?.push(token.replaceAll(/["']/g, '').replace(/(?<=^|=)(~|\$HOME|\$\{HOME\})(?=\/)/, () => home))
  return commands
}

/** Returns whether a command, or a script or Makefile that it names, runs one of an environment's programs. */
function usesEnvironment(words: readonly string[], prefix: string, directory: string): boolean {
  const scripts = words
    .map((word) => resolve(directory, word === 'make' ? 'Makefile' : word))
    .filter((path) => /(\.(ba)?sh|\/[^./]+)$/.test(path) && existsSync(path))
    .filter((path) => statSync(path).isFile() && statSync(path).size <= SCRIPT_BYTES_MAX)
  const all = [...words, ...scripts.map((path) => readFileSync(path, 'utf8'))].flatMap((text) =>
    text.split(/[\s;&|()]/),
  )
  return [...new Set(all)].some(
    (word) =>
      /^\.\/.*\.py$/.test(word) ||
      isWithin(word, prefix) ||
      (/^\w[\w.+-]*$/.test(word) && existsSync(join(prefix, 'bin', word))),
  )
}

/** Returns the existing files and non-empty directories that commands name, unless they seem to write them first. */
function pathsReadBy(commands: readonly (readonly string[])[], directory: string, workdir = '.'): string[] {
  const [read, written] = [new Set<string>(), new Set<string>()]
  let cwd = resolve(directory, workdir)
  for (const words of commands) {
    const [program = '', operand = ''] = words
    for (const [index, word] of words.slice(0, WORDS_COUNT_MAX).entries()) {
      const [, key = words[index - 1] ?? '', value = word] = /^([\w.-]+)=(.*)/s.exec(word) ?? []
      // A bare word is more often a program or a subcommand than a path.
      if (!/[./]/.test(value) && !key.startsWith('-') && value === word && !NOT_READING.test(program)) continue
      const path = resolve(cwd, value.replace(/(?<=.)\/[^/]*[*?$].*/s, ''))
      if (!existsSync(path) || isWithin(cwd, path) || /\/\.(bashrc|bash_profile|profile)$/.test(path)) continue
      const isTarget = /^(cp|mv|rsync|ln)$/.test(program) && index === words.length - 1
      const isFile = statSync(path).isFile()
      const isOutput = OUTPUT.test(key) && !(isFile && /checkpoint/i.test(key))
      if (NOT_READING.test(program) || isTarget || isOutput) written.add(path)
      else if ([...written].some((other) => isWithin(path, other))) continue
      else if (isFile || (hasEntries(path) && !OUTPUT.test(basename(path)))) read.add(path)
    }
    if (program === 'cd') cwd = /_(SUBMIT_DIR|WORKDIR)\}?$/.test(operand) ? directory : resolve(cwd, operand)
  }
  return [...read]
}

function hasEntries(path: string): boolean {
  if (!statSync(path).isDirectory()) return false
  using entries = opendirSync(path)
  return entries.readSync() !== null
}

/** Returns whether a path is one of the job's inputs, outputs or mounts, or is above or below one. */
function isProvided(path: string, { stage, mounts = [] }: JobDescription, directory: string): boolean {
  const staged = [...stage.in, ...stage.out, ...(stage.from ?? []).map(({ name }) => name)]
  return [...staged, ...mounts.map((mount) => mount.directory)].some((name) => {
    const other = resolve(directory, name)
    return isWithin(path, other) || isWithin(other, path) || matchesGlob(relative(directory, path), name)
  })
}

/** Returns whether a path is the user's own, as opposed to software or data that a site installs everywhere. */
function isPersonal(path: string): boolean {
  const isSystem = isSystemDirectory(path) && !path.startsWith('/var/tmp/')
  return !isSystem && dirname(path) !== '/' && statSync(path).uid === process.getuid?.()
}
