import { execFileSync } from 'node:child_process'
import { cpSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { whyNoNamespaces } from '../support/namespaces.ts'
import { NO_OWNERS, type Owner } from '../support/owners.ts'
import { hasCondaPackages, PYTHON } from '../support/python.ts'
import { sweep } from '../support/seed.ts'
import { PythonGrid } from './python-grid.ts'

const ROOT = join(import.meta.dirname, '../..')
const SDK = join(ROOT, 'clients/python')
const SYSTEM_PYTHON = '/usr/bin/python3'
const HAS_PACKAGES = hasCondaPackages('pytest', 'hatchling', 'pandas', 'distributed', 'cryptography')

/** These cases of fsspec's suite take longer than all the others, so only `test:seeds` runs them. */
const SELECTION = sweep(['-k', 'not glob_edge_cases'], [])

describe.skipIf(NO_OWNERS || !HAS_PACKAGES || whyNoNamespaces())('the Python SDK', () => {
  let grid: PythonGrid
  let alice: Owner
  let carol: Owner
  let laptop: Owner

  beforeAll(async () => {
    grid = new PythonGrid()
    ;({ alice, carol, laptop } = await grid.start())
    for (const name of ['tests', 'pyproject.toml'])
      for (const { home } of [laptop, alice]) cpSync(join(SDK, name), join(home, name), { recursive: true })
  })
  afterAll(() => grid.end())

  test('ships the same files and requirements as a standard build', () => {
    const built = join(grid.owners.installed, 'built')
    execFileSync(PYTHON, ['-m', 'build', '--wheel', '--no-isolation', '--outdir', built, SDK], { stdio: 'pipe' })
    const script = `
import importlib.metadata, sys
[wheel] = importlib.metadata.distributions(path=sys.argv[1:])
print(wheel.name, wheel.version, wheel.requires, wheel.entry_points)
print(sorted((str(file), file.hash.value) for file in wheel.files if file.parts[0] == "roost"))`
    const describeWheel = (directory: string): string =>
      execFileSync(PYTHON, ['-c', script, ...globSync(`${directory}/*.whl`)], { encoding: 'utf8' })
    const shipped = describeWheel(join(ROOT, 'dist/python'))
    expect(shipped).toBe(describeWheel(built))
    expect(shipped).toContain(` ${JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')).version} `)
  })

  test("runs the guide's first example on nodes that have only python3", async () => {
    const [, example] = /```python\n(.*?)```/s.exec(readFileSync(join(ROOT, 'docs/guides/python.md'), 'utf8')) ?? []
    laptop.write('project/train.py', 'open("model.txt", "w").write("trained")')
    laptop.write('project/physics.py', 'def square(x): return x * x')
    // Like a notebook's cell, this code is in no file.
    const cell = `import physics\ndef simulate(x): return physics.square(x)\n${example?.replace('10_000', '100')}print(sum(results))`
    const { stdout, stderr } = await grid.run(laptop, 'project', [SYSTEM_PYTHON, '-c', cell])
    expect(stdout, stderr).toBe('328350\n')
    expect(readFileSync(join(laptop.home, 'project/model.txt'), 'utf8')).toBe('trained')
  })

  test("reaches workers on the user's own node, with and without isolation", async () => {
    const script = `
import os, roost
for isolate in False, True:
    with roost.connect().executor(where='Name == "alice-pc"', isolate=isolate) as pool:
        print(pool.submit(os.path.exists, os.path.abspath("bin")).result())`
    const { stdout, stderr } = await grid.run(alice, '.', [SYSTEM_PYTHON, '-c', script])
    expect(stdout, stderr).toBe('True\nFalse\n')
  })

  test.for(globSync('tests/test_*.py', { cwd: SDK }))('passes %s', async (file, { task }) => {
    const user = file.endsWith('_suite.py') ? alice : laptop
    const { status, stdout, stderr } = await grid.run(user, '.', [PYTHON, '-m', 'pytest', '-v', ...SELECTION, file])
    const summary = stdout.trim().split('\n').at(-1) ?? ''
    const count = (outcome: string): number => Number(new RegExp(`(\\d+) ${outcome}`).exec(summary)?.[1] ?? 0)
    task.meta.innerCounts = { passed: count('passed'), failed: count('failed') + count('error') + count('skipped') }
    expect({ status, skipped: count('skipped') }, stdout + stderr).toEqual({ status: 0, skipped: 0 })
  })

  test.skipIf(!hasCondaPackages('ray-core'))('runs Ray across two nodes with the recipe', async () => {
    laptop.write('ray-job/with_ray.py', readFileSync(join(ROOT, 'examples/ray/with_ray.py')))
    // Ray finds its own address from the route to a public host. This makes it use a node of the grid instead.
    const stayLocal = `
import os
if "RAY_AUTH_MODE" in os.environ:
    from ray._private import services
    find, head = services.node_ip_address_from_perspective, open(os.environ["ROOST_PEERS"]).read().split()[2]
    services.node_ip_address_from_perspective = lambda address=None: find(address or head + ":7667")`
    laptop.write('ray-job/sitecustomize.py', stayLocal)
    const driver = `
import os, ray
ray.init()
unit = ray.remote(lambda: os.environ["ROOST_INDEX"])
calls = [unit.options(resources={"node:" + node["NodeManagerAddress"]: 0.1}).remote() for node in ray.nodes()]
print("units", *sorted(ray.get(calls)))`
    laptop.env['RAY_AUTH_TOKEN'] = 'a-token-for-this-test'
    const flags = ['--nodes', '2', '--here', '--env', 'PYTHONPATH=.', '--secret', 'RAY_AUTH_TOKEN', '--background=kill']
    const command = ['roost', 'run', ...flags, '--', PYTHON, 'with_ray.py', PYTHON, '-c', driver]
    const { status, stdout, stderr } = await grid.run(laptop, 'ray-job', command)
    expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: expect.stringContaining('units 0 1') })
  })

  test('repeats the calls of a lost node elsewhere', async () => {
    const script = `
import os, signal, roost
def call():
    return signal.pause() if os.environ["ROOST_NODE"] == "${carol.id}" else os.environ["ROOST_NODE"]
with roost.connect().executor(1, rank='Name == "carol-pc" ? 1 : 0') as pool:
    first = pool.submit(os.getenv, "ROOST_NODE").result()
    future = pool.submit(call)
    print(first, flush=True)
    print(future.result())`
    const { stdout, stderr } = await grid.run(laptop, '.', [SYSTEM_PYTHON, '-c', script], () =>
      carol.daemon?.kill('SIGKILL'),
    )
    expect(stdout, stderr).toBe(`${carol.id}\n${alice.id}\n`)
  })
})
