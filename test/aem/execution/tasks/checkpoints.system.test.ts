import { execFile, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { socketFetch } from '../../../../node/client/index.ts'
import { SOCKET_NAME } from '../../../../node/data/index.ts'
import { until } from '../../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../../support/owners.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const NO_MPI = spawnSync('mpicc', ['--version']).status !== 0
const GANG = { nodes: 2, checkpoint: { signal: 'USR1', within: '10m' } }
const execute = promisify(execFile)

describe.skipIf(NO_OWNERS || NO_MPI)("an MPI job on several members' machines", { timeout: 180_000 }, () => {
  let grid: OwnersGrid
  let alice: Owner

  beforeAll(async () => {
    grid = new OwnersGrid()
    const config = 'plugins: { aem: { cores: 2, lease: 10s, freeze: 0, dedicated: true } }'
    for (const name of ['alice', 'bob', 'carol']) await grid.add(name, { config })
    alice = grid.owners[0]!
  }, 120_000)

  afterAll(() => grid.end())

  /** Evaluates an expression with the Python SDK, which uses the JSON API. */
  async function python(expression: string): Promise<string> {
    const env = { ...alice.env, ROOST_DATA: alice.dataDir, PYTHONPATH: join(ROOT, 'clients/python/src') }
    const program = `import roost; grid = roost.connect(); print(${expression})`
    return (await execute('python3', ['-Bc', program], { env, cwd: alice.home })).stdout.trim()
  }

  async function outputOf(id: string): Promise<string> {
    const options = { signal: AbortSignal.timeout(30_000), unreachableHint: '' }
    return (await socketFetch(join(alice.dataDir, SOCKET_NAME), options)(`/v1/jobs/${id}/logs?stream=both`)).text()
  }

  async function untilPrinted(id: string, attempt: number, text: string, count: number): Promise<void> {
    await until(`attempt ${attempt} prints ${text}`, async () => {
      const job = await alice.ask(`/v1/jobs/${id}`)
      const output = await outputOf(id).catch(String)
      expect(job.endedAtMs, `${job.reason}\n${output}`).toBe(undefined)
      return job.attempt === attempt && output.split(text).length > count
    })
  }

  test('ranks that exit with 85 at different times each get one signal, and find their own files', async () => {
    const rank = `rank=$OMPI_COMM_WORLD_RANK
      [ "$ROOST_CHECKPOINT" ] && { echo "rank $rank found $(cat state)"; exit; }
      trap 'signals=$((signals + 1))' USR1
      echo ready
      until [ "$signals" ]; do sleep 0.1; done
      sleep $((rank * 3)); echo "$rank, signals: $signals" >state; exit 85`
    const job = JSON.stringify({ ...GANG, tasks: 2, run: `mpirun sh -c 'sh rank.sh; exit $?'` })
    const id = await python(`grid.submit(${job}, files=${JSON.stringify({ 'rank.sh': rank })}).id`)
    await untilPrinted(id, 1, 'ready', 2)
    await alice.json('checkpoint', id)
    const output = await python(`grid.job('${id}').wait(60).state, grid.job('${id}').logs()`)
    for (const index of [0, 1]) expect(output).toContain(`rank ${index} found ${index}, signals: 1`)
  })

  test('is moved, loses a machine, and gives the answer of an uninterrupted run', async () => {
    const ring = join(grid.installed, 'ring')
    await execute('mpicc', ['-o', ring, join(ROOT, 'examples/mpi/ring.c')])
    const plain = await execute('mpirun', ['--allow-run-as-root', '--oversubscribe', '-n', '3', ring, '50', '0'])
    const [answer] = /answer \d+/.exec(plain.stdout)!
    alice.write('ring', readFileSync(ring), 0o755)
    // Only the last attempt is fast enough to finish.
    const run = 'mpirun ./ring 50 $((ROOST_ATTEMPT < 3 ? 2000 : 0)) && ls state.*'
    const job = JSON.stringify({ ...GANG, tasks: 3, run, env: { OMPI_MCA_mpi_yield_when_idle: '1' } })
    const id = await python(`grid.submit(${job}, inputs=['ring']).id`)
    const nodes = async (): Promise<string[]> => (await alice.ask(`/v1/jobs/${id}`)).units.map(({ node }: any) => node)
    await untilPrinted(id, 1, 'starts at step 0', 3)
    const before = await nodes()

    expect(await python(`grid.job('${id}').migrate()`)).toBe('1')
    await untilPrinted(id, 2, 'starts at step', 3)
    const after = await nodes()
    expect(after.filter((node) => !before.includes(node))).toHaveLength(1)

    expect(await python(`grid.job('${id}').checkpoint()`)).toBe('2')
    await grid.cutPower(grid.owners.findLast((owner) => after.includes(owner.id))!)
    const output = await python(`grid.job('${id}').wait(120).state, grid.job('${id}').logs()`)
    expect(output).toContain(`${answer}\nstate.0\nstate.1\nstate.2`)
    const steps = [...output.matchAll(/starts at step (\d+)/g)].map(([, step]) => Number(step))
    expect(steps).toEqual([steps[0], steps[0], steps[0]])
    expect(steps[0]).toBeGreaterThan(1)
    expect(await alice.ask(`/v1/jobs/${id}`)).toMatchObject({ attempt: 3, retried: { nodeLoss: 1, exit: 0 } })
  })
})
