// Times the same work through each interface that offers it, next to the CLI, on three daemons with three copies.
//
// Each piece of work is a whole process, so a runtime's start counts. The programs are in interfaces/. CPU time is
// that of the client, the daemons and their jobs together. Run it with ROOST_BUILT=1. `--large` takes the large size,
// `--only jobs,tree,file` picks some of the work, and arguments pick interfaces, such as `Python S3`.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findProgram } from '../aem/execution/system/programs.ts'
import { hasChromium, openConsole } from '../test/clients/web/browser.ts'
import { until } from '../test/support/machine.ts'
import { CONDA_BIN, hasCondaPackages, PYTHON } from '../test/support/python.ts'
import { s3Environment } from '../test/support/s3.ts'
import { mountProblem } from '../xfs/mount/control/index.ts'
import { noise, run } from './support/copies.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { familyCpuSeconds } from './support/process.ts'
import { header, quick, row, timeMs } from './support/report.ts'

const { values, positionals } = parseArgs({
  options: { quick: { type: 'boolean' }, large: { type: 'boolean' }, only: { type: 'string' } },
  allowPositionals: true,
})
const SIZES = {
  quick: { elementsCount: 2, heldCount: 2, filesCount: 4, fileMib: 2 },
  small: { elementsCount: 20, heldCount: 50, filesCount: 300, fileMib: 16 },
  large: { elementsCount: 300, heldCount: 500, filesCount: 2_000, fileMib: 256 },
}
const sizes = SIZES[quick ? 'quick' : values.large ? 'large' : 'small']
const ROOT = join(import.meta.dirname, '..')
const CLIENTS = join(import.meta.dirname, 'interfaces')
const BUILT = join(ROOT, '.cache/bench-interfaces')

/**
 * `run COMMAND [INDEXES]` runs a job or an array in the current folder, and fetches its results. `ps` prints a line for
 * each unfinished job. The rest take the NAME of a file, or of a folder with two levels: `put` stores it as
 * `bench:/NAME`, `get` fetches that as `copy`, `list` prints a line for each of its files, and `remove` removes it.
 */
type Verb = 'run' | 'ps' | 'put' | 'get' | 'list' | 'remove'

interface Interface {
  /** A shell script or a function for each verb that it offers. */
  readonly verbs: Partial<Record<Verb, string | ((name: string) => Promise<void>)>>
  /** Says what it lacks on this machine. */
  readonly problem?: string | false | undefined
  /** The only workload that it takes part in. */
  readonly only?: string
  /** Runs once, before the timing. */
  readonly build?: string
  /** Runs before each piece of work, and is not timed. Returns a process that helps with it. */
  readonly open?: () => Promise<AsyncDisposable & { readonly pid?: number }>
}

const program = (command: string): Interface['verbs'] =>
  Object.fromEntries(['run', 'ps', 'put', 'get', 'list', 'remove'].map((verb) => [verb, `${command} ${verb} "$@"`]))
const lacking = (...programs: string[]): string | undefined =>
  programs.map((name) => (findProgram(name) ? undefined : `${name} is not installed`)).find(Boolean)

// An installed package has its bytecode.
const python = `PYTHONPATH=${ROOT}/clients/python/src PYTHONDONTWRITEBYTECODE= PYTHONPYCACHEPREFIX=${BUILT} ${PYTHON}`

let [folder, env] = ['', process.env]
const sh = async (script: string, ...words: string[]): Promise<string> =>
  (await run('bash', ['-ec', script, 'bash', ...words], { cwd: folder, env, maxBuffer: Infinity })).stdout
let browser: Awaited<ReturnType<typeof openConsole>>

const INTERFACES: Readonly<Record<string, Interface>> = {
  CLI: {
    verbs: {
      run: 'roost run --here ${2:+--array $2} -- "$1"',
      ps: 'roost ps | tail -n +2',
      put: 'roost fs put -r $1 bench:/$1',
      get: 'roost fs get -r bench:/$1 copy',
      list: `roost fs find bench:/$1 'type == "file"'`,
      remove: 'roost fs rm -r bench:/$1',
    },
  },
  HTTP: { verbs: program(`bash ${CLIENTS}/client.sh`), problem: lacking('curl') },
  'HTTP by file': {
    verbs: { put: `bash ${CLIENTS}/client.sh put-each $1`, get: `bash ${CLIENTS}/client.sh get-each $1` },
    problem: lacking('curl'),
    only: 'tree',
  },
  Python: {
    verbs: program(`${python} ${CLIENTS}/client.py`),
    problem: !hasCondaPackages('fsspec') && `${PYTHON} or its fsspec is missing`,
    build: `${python} -c 'import roost.fsspec, fsspec.implementations.local'`,
  },
  TypeScript: { verbs: program(`${process.execPath} ${CLIENTS}/client.ts`) },
  Java: {
    verbs: program(`java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp ${BUILT}/java Client`),
    problem: lacking('javac'),
    build: `javac -d ${BUILT}/java ${ROOT}/clients/java/src/main/java/roost/*.java ${CLIENTS}/Client.java`,
  },
  'C++': {
    verbs: program(`${BUILT}/client`),
    problem: lacking('cmake', 'g++', 'curl-config'),
    build: `cmake -S ${CLIENTS} -B ${BUILT}; cmake --build ${BUILT}`,
  },
  Slurm: {
    verbs: {
      run: 'roost slurm sbatch -- --wait --output /dev/null ${2:+--array $2} --wrap "$1"',
      ps: 'roost slurm squeue -- --noheader',
    },
  },
  S3: {
    verbs: {
      put: `${CONDA_BIN}/rclone copyto --transfers 32 $1 s3:bench/$1`,
      get: `${CONDA_BIN}/rclone copyto --transfers 32 s3:bench/$1 copy`,
      list: `${CONDA_BIN}/rclone lsf -R --files-only --fast-list s3:bench/$1`,
      remove: `${CONDA_BIN}/rclone delete --fast-list --checkers 32 s3:bench/$1`,
    },
    problem: !existsSync(join(CONDA_BIN, 'rclone')) && `${CONDA_BIN} has no rclone`,
  },
  mount: {
    verbs: {
      put: 'cp -r $1 ../mount; sync ../mount/$1',
      get: 'cp -r ../mount/$1 copy',
      list: 'find ../mount/$1 -type f',
      remove: 'rm -r ../mount/$1; sync ../mount',
    },
    problem: mountProblem()?.message,
    // A new mount has nothing in its caches.
    open: async () => ({
      pid: JSON.parse(await sh('mkdir -p ../mount; roost fs mount bench ../mount --json')).pid,
      [Symbol.asyncDispose]: async () => void (await sh('roost fs unmount ../mount')),
    }),
  },
  // Its download is the browser's own GET of one file.
  console: {
    verbs: {
      async put(name) {
        const kind = statSync(join(folder, name)).isDirectory() ? 'webkitdirectory' : 'multiple'
        await browser.page.locator(`input[${kind}]`).setInputFiles(join(folder, name))
        await browser.page
          .locator('[role=status]', { hasText: /^([\d,]+) of \1 files? uploaded$/ })
          .waitFor({ timeout: 1_800_000 })
      },
    },
    problem: !hasChromium && 'chromium is not installed',
    async open() {
      browser = await openConsole(await sh('roost ui --print'))
      await browser.goto('/files/bench')
      return { [Symbol.asyncDispose]: () => browser.close() }
    },
  },
}

/** Does one piece of work, and returns its output's lines. Returns undefined if the interface does not offer it. */
type Perform = (work: string, verb: Verb, ...words: string[]) => Promise<string[] | undefined>

const WORKLOADS: Readonly<Record<string, (perform: Perform, size: typeof sizes) => Promise<void>>> = {
  async jobs(perform, { elementsCount }) {
    const secret = randomBytes(8).toString('hex')
    const command = `echo ${secret} >result$ROOST_ARRAY_INDEX`
    if (!(await perform('one job', 'run', command))) return
    await perform('array', 'run', command, `1-${elementsCount}`)
    for (const index of ['', ...Array.from({ length: elementsCount }, (_, at) => at + 1)])
      assert.equal(readFileSync(join(folder, `result${index}`), 'utf8'), `${secret}\n`)
    assert.equal((await perform('list jobs', 'ps'))?.length, sizes.heldCount)
  },
  async tree(perform, { filesCount }) {
    // The sizes are spread evenly over the powers of two from 64 bytes to 32 KiB.
    const name = await copyBothWays(perform, 'small files', async (top) => {
      for (let at = 0; at < filesCount; at++) {
        const directory = join(top, String(Math.floor(at / 40)))
        mkdirSync(directory, { recursive: true })
        writeFileSync(join(directory, String(at)), randomBytes(2 ** (6 + 9 * ((at * Math.SQRT2) % 1))))
      }
    })
    if (!name) return
    assert.equal((await perform('list small files', 'list', name))?.length ?? filesCount, filesCount)
    if (await perform('remove small files', 'remove', name))
      assert.equal(await sh(`roost fs find bench:/ 'type == "file"' | grep $1 || true`, name), '')
  },
  async file(perform, { fileMib }) {
    await copyBothWays(perform, 'large file', (path) => writeFile(path, noise(fileMib), { flush: true }))
  },
}

/** Puts and gets new data, because the stores skip data that they have. Returns its name if it was stored. */
async function copyBothWays(perform: Perform, what: string, fill: (top: string) => Promise<void>) {
  const name = randomBytes(8).toString('hex')
  await fill(join(folder, name))
  if (!(await perform(`put ${what}`, 'put', name))) return undefined
  if (!(await perform(`get ${what}`, 'get', name))) await sh('roost fs get -r bench:/$1 copy', name)
  await sh('diff -r $1 copy', name)
  return name
}

header('The same work through each interface, compared with the CLI (target: ratio 2)', sizes)
await withGrid(3, async (grid) => {
  await prepare(grid)
  const chosen = Object.entries(INTERFACES).filter(([name, { problem }]) => {
    if (problem) console.log(`  ${name} is left out: ${problem}`)
    return !problem && (name === 'CLI' || positionals.length === 0 || positionals.includes(name))
  })
  for (const [, { build }] of chosen) if (build) await sh(build)
  for (const [kind, workload] of Object.entries(WORKLOADS)) {
    if (values.only && !values.only.split(',').includes(kind)) continue
    const baselines = new Map<string, { readonly ms: number; readonly cpuS: number }>()
    // The first pass warms up the daemons, which would otherwise slow down the baseline.
    for (const [at, [name, { verbs, open, only = kind }]] of [chosen[0]!, ...chosen].entries()) {
      if (only !== kind) continue
      const perform: Perform = async (work, verb, ...words) => {
        const step = verbs[verb]
        if (!step) return undefined
        await using helper = await open?.()
        const pids = [process.pid, helper?.pid ?? [], grid.daemons.map((daemon) => daemon.process.pid)].flat()
        const beforeS = familyCpuSeconds(pids)
        let output = ''
        const ms = await timeMs(async () => {
          output = (await (typeof step === 'string' ? sh(step, ...words) : step(words[0]!))) ?? ''
        })
        const cpuS = familyCpuSeconds(pids) - beforeS
        if (name === 'CLI') baselines.set(work, { ms, cpuS })
        if (at > 0) row(`${work}, ${name}: time`, [ms], 'ms', baselines.get(work)?.ms)
        if (at > 0) row(`${work}, ${name}: CPU`, [cpuS], 's', baselines.get(work)?.cpuS)
        return output.split('\n').filter(Boolean)
      }
      rmSync(folder, { recursive: true })
      mkdirSync(folder)
      await workload(perform, at > 0 || quick ? sizes : SIZES.small)
    }
  }
})

/** Makes the volume and the jobs to list, and an environment in which every interface finds the first daemon. */
async function prepare({ dir, daemons, fetchOf }: BenchGrid): Promise<void> {
  mkdirSync((folder = join(dir, 'work')))
  const settings = { ROOST_CONFIG_DIR: dir, ROOST_DATA: daemons[0]!.dataDir }
  env = { ...env, ...settings, PATH: `${ROOT}:${env['PATH']}`, XDG_STATE_HOME: join(dir, 'state') }
  const json = async (words: string) => JSON.parse(await sh(`roost ${words} --json`))
  await until('all stores are known', async () => (await json('fs df')).stores.length === 3)
  await sh('roost fs mk bench --copies 3; roost fs s3 serve --port 0')
  const { socket } = await json('serve api env')
  env = { ...env, ...s3Environment(await json('fs s3 key'), dir), PATH: env['PATH'], ROOST_API_SOCKET: socket }
  if (values.only && !values.only.includes('jobs')) return
  const held = { method: 'POST', body: JSON.stringify({ job: { run: 'true', hold: true } }) }
  for (let count = 0; count < sizes.heldCount; count++) await (await fetchOf(daemons[0]!)('/v1/jobs', held)).json()
}
