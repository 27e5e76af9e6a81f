import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { copyFileSync, existsSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { gzipSync } from 'node:zlib'
import { shellWord } from '../../overlay/error/index.ts'
import { fileIn, inputsOf, pathOf, readWithImports } from './inputs.ts'
import { HEAP_FLAG, memoryFor, WORKER_COMMAND } from './local.ts'
import type { Outcome, Run } from './outcome.ts'
import type { Task } from './plan.ts'

/** The exit code of an element whose machine has no suitable Node.js. */
export const NO_NODE_CODE = 69
/** A batch system kills a run that exceeds its request, so the request exceeds the estimate by this factor. */
const MEMORY_FACTOR = 2

/** Selects the machines that can run this machine's Node.js. */
const SAME_PLATFORM = `Os == "${process.platform === 'darwin' ? 'MACOS' : 'LINUX'}" && Arch == "${process.arch === 'x64' ? 'x86_64' : 'arm'}"`

export interface JobOptions {
  readonly entry: string
  readonly where?: string | undefined
  readonly memory?: string | undefined
  readonly time?: string | undefined
  /** The limit on elements that run at once. */
  readonly jobCount?: number | undefined
  /** Called after the inputs have been packed. It throws to discard the job. */
  onPacked(): void
}

/**
 * Writes an array job with one element per line of `runs`, and an idempotency `key`. The job carries this version of
 * the simulator and all inputs, so workers need no roost installation. The folder appears complete or not at all.
 */
export function writeJobFolder(
  folder: string,
  runs: readonly Run[],
  options: JobOptions & { readonly sendsNode: boolean },
): void {
  const { entry, where, memory, time, jobCount, sendsNode } = options
  const conditions = sendsNode ? `${where ? `(${where}) && ` : ''}${SAME_PLATFORM}` : where
  const job = {
    name: 'sim-sweep',
    run: SCRIPT,
    array: `1-${runs.length}${jobCount === undefined ? '' : `%${jobCount}`}`,
    memory:
      memory ?? `${Math.ceil((MEMORY_FACTOR * Math.max(...runs.map(({ point }) => memoryFor(point)))) / 2 ** 20)}MiB`,
    where: conditions,
    ...(time !== undefined && { limits: { time } }),
    stage: { in: ['runs', 'files.gz', ...(sendsNode ? ['node'] : [])] },
  }
  const draft = mkdtempSync(`${folder}.`)
  try {
    writeFileSync(join(draft, 'job.json'), JSON.stringify(job))
    writeFileSync(join(draft, 'key'), `sim-sweep-${randomUUID()}`)
    writeFileSync(
      join(draft, 'runs'),
      runs.map(({ key, task }) => `${JSON.stringify({ key, task: relocate(task) })}\n`).join(''),
    )
    writeFileSync(join(draft, 'files.gz'), archiveOf(runs, entry))
    if (sendsNode) copyFileSync(process.execPath, join(draft, 'node'))
    options.onPacked()
    // If the same sweep has been started twice, both follow the first one's job.
    if (!existsSync(folder)) renameSync(draft, folder)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

const UNPACK = `const files = JSON.parse(zlib.gunzipSync(fs.readFileSync("files.gz")))
for (const [name, bytes] of files) {
  fs.mkdirSync(path.dirname(name), { recursive: true })
  fs.writeFileSync(name, bytes, "latin1")
}`

/** Finds Node.js, performs one run, and empties the sandbox, which the worker keeps for weeks. */
const SCRIPT = `trap 'rm -rf code inputs grids files.gz node runs' EXIT
for node in ./node ${shellWord(process.execPath)} node; do
  "$node" -e 'process.exit(parseInt(process.versions.node) < 24 ? 1 : 0)' 2>/dev/null || continue
  "$node" -e '${UNPACK}' || exit
  "$node" ${HEAP_FLAG} code/dist/roost.js sim ${WORKER_COMMAND} "$(sed -n "$ROOST_ARRAY_INDEX"p runs)"
  exit
done
echo 'this machine cannot run Node.js 24' >&2
exit ${NO_NODE_CODE}`

function copyOf(file: string): string {
  return `./inputs${pathOf(file)}`
}

/** Makes a worker's messages name the inputs as the user did, rather than their copies in the sandbox. */
export function withGivenPaths(outcome: Outcome, { scenario, given }: Task): Outcome {
  const files = Object.entries({ ...given, scenario })
    .flatMap(([name, text]) => fileIn(name, text) ?? [])
    .filter((file) => existsSync(file))
  const restore = (text: string): string =>
    files.reduce((message, file) => message.replaceAll(copyOf(file), () => file), text)
  if ('error' in outcome) return { error: restore(outcome.error) }
  return outcome.warnings ? { ...outcome, warnings: outcome.warnings.map(restore) } : outcome
}

/** Points a run's settings at the copies of its inputs in the sandbox. */
function relocate(task: Task): Task {
  const move = (name: string, text: string): string => {
    const file = fileIn(name, text)
    if (file !== undefined) return copyOf(file) + text.slice(file.length)
    return name === 'reuse' ? 'grids/' : text
  }
  const given = Object.fromEntries(Object.entries(task.given).map(([name, text]) => [name, move(name, text)]))
  return { ...task, scenario: move('scenario', task.scenario), given }
}

/** Packs the bundle and the inputs into one file, which stages much faster than hundreds. */
function archiveOf(runs: readonly Run[], entry: string): Buffer {
  const isCheckout = entry.endsWith('.ts')
  const root = isCheckout ? dirname(entry) : dirname(dirname(entry))
  if (isCheckout) execFileSync(process.execPath, ['scripts/bundle.ts'], { cwd: root, stdio: 'pipe' })
  const code = [...readWithImports(['dist/roost.js', 'dist/sim.js'].map((file) => join(root, file)))]
    .map(([path, bytes]) => [join('code', relative(root, path)), bytes] as const)
    .filter(([name]) => name.startsWith('code/'))
  const inputs = [...readWithImports(runs.flatMap(({ task }) => inputsOf(task)))].map(
    ([path, bytes]) => [`inputs${path}`, bytes] as const,
  )
  return gzipSync(JSON.stringify([...code, ...inputs].map(([name, bytes]) => [name, bytes.toString('latin1')])))
}
