import { execFile, type PromiseWithChild } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../../../client.ts'
import { until } from '../../support/machine.ts'
import { NO_OWNERS, OwnersGrid, type Owner } from '../../support/owners.ts'
import { findFreePort } from '../../support/ports.ts'
import { whyUnavailable } from '../../support/test-cluster.ts'

const HERE = import.meta.dirname
const ROOT = join(HERE, '../../..')
/** `.ci/run` installs it apart from the project, because it needs an older TypeScript. */
const GENERATOR = '/opt/roost-test-openapi/node_modules/.bin/openapi-ts'
/** The optimising compiler does not pay off in programs this short. */
const JAVA = 'java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
const TOUR = `rime 1.txt: Water, water, every where
machines: 1
hello
exit code: 3
greeting.txt: hello
slow job: cancelled
words: 4, total: 4
words: 4, total: 8
`
const isUnavailable = NO_OWNERS || whyUnavailable(['cmake', 'g++', 'javac', 'curl']) || !existsSync(GENERATOR)

type Running = PromiseWithChild<{ stdout: string; stderr: string }>

function runAs({ asUser: [program, ...before], env, home }: Owner, script: string): Running {
  return promisify(execFile)(program!, [...before, 'sh', '-ec', script], { env, cwd: home })
}

// The tests share a grid of ordinary Unix users, and build on each other.
describe.skipIf(isUnavailable)('programs in other languages', { timeout: 400_000 }, () => {
  let grid: OwnersGrid
  let built: string
  let owner: Owner, guest: Owner, laptop: Owner

  const build = (script: string): Running =>
    promisify(execFile)('sh', ['-ec', `umask 022; ${script}`], { cwd: built, env: { ...process.env, ROOT, HERE } })

  beforeAll(async () => {
    grid = new OwnersGrid()
    chmodSync((built = mkdtempSync(join(tmpdir(), 'roost-sdk-'))), 0o1777)
    const options = { settings: { ROOST_SHARED_DIR: built } }
    owner = await grid.add('owner', options)
    guest = await grid.user('guest', options)
    laptop = await grid.user('laptop')
    const { ticket } = await owner.ask('/v1/invites', { uses: 2 })
    await owner.json('node', 'guests', 'on')
    await owner.json('vo', 'inviters', 'add', 'everyone')
    await Promise.all([guest.json('join', ticket, '--via', 'owner'), laptop.json('join', ticket, '--client')])
  }, 300_000)

  afterAll(async () => {
    await grid.end()
    rmSync(built, { recursive: true, force: true })
    expect(owner.uncaught).toEqual([])
  })

  test('a guest acts as themselves, from TypeScript and with the commands in the guide', async () => {
    const { id } = await owner.ask('/v1/jobs', { job: { run: 'true' } })
    owner.write('private/file', 'secret')
    guest.write(
      'guest.mjs',
      `const grid = await (await import('${grid.installed}/dist/client.js')).connect()
      const other = await grid.job('${id}')
      const attempts = [other.follow().next(), other.cancel(), grid.api('/shutdown', { method: 'POST' }),
        grid.run('true', { here: true, directory: '${owner.home}/private' })]
      console.log(...(await Promise.allSettled(attempts)).map(({ reason }) => reason?.code))`,
    )
    expect((await runAs(guest, 'node guest.mjs')).stdout).toBe('DENIED DENIED DENIED FILE_UNREADABLE\n')
    const guide = readFileSync(join(ROOT, 'docs/guides/python.md'), 'utf8')
    const [, commands] = /## The JSON API\n.*?```sh\n(.*?)```/s.exec(guide)!
    expect((await runAs(laptop, commands!)).stdout).toBe('hello\nhello\n')
    expect((await runAs(guest, commands!.replace(/token create[^)]*/, 'env'))).stdout).toBe('hello\nhello\n')
  })

  test("a guest's Python program keeps waiting when its API process stops, and gets results with its own umask", async () => {
    guest.write(
      'waiting/wait.py',
      `import os, roost, threading
job = roost.connect().run("mkdir o; echo x > o/r", here=True, hold=True)
threading.Thread(target=os.system, args=[f"(roost serve api stop; roost job release {job.id}) >&2"]).start()
job.wait()
os.umask(0o077)
job.download("private")
print(*(oct(os.stat(path).st_mode & 0o777) for path in ("o", "private/o")))`,
    )
    const script = 'umask 022; cd waiting; PYTHONPATH=$(roost sdk python) python3 wait.py'
    expect((await runAs(guest, script)).stdout).toBe('0o755 0o700\n')
  })

  test("another Unix user can use neither a guest's API nor a tunnel", async () => {
    const { socket, url, token } = await guest.json('api', 'env')
    expect((await runAs(guest, `curl -s --oauth2-bearer ${token} ${url}/status`)).stdout).toContain(owner.id)
    expect((await runAs(laptop, `curl -s ${url}/status`)).stdout).toContain('DENIED')
    await expect(runAs(laptop, `curl -s --unix-socket ${socket} http://roost/v1/status`)).rejects.toThrow()

    const port = await findFreePort()
    const server = `http.createServer((_, reply) => reply.end('served')).listen(${port}, '127.0.0.1')`
    const job = await (await connect({ dataDir: owner.dataDir })).run([join(grid.installed, 'node'), '-e', server])
    const request = `curl -s http://127.0.0.1:${(await job.tunnel(port)).port}`
    expect((await runAs(owner, request)).stdout).toBe('served')
    await expect(runAs(laptop, request)).rejects.toMatchObject({ stdout: '' })
    expect(await job.cancel({ force: true })).toMatchObject({ cancelling: { isForced: true } })
  })

  test('a client that is generated from the OpenAPI document works on a laptop', async () => {
    const plugins = [
      { name: '@hey-api/client-fetch', throwOnError: true },
      { name: '@hey-api/sdk', validator: { response: 'zod' } },
    ]
    const config = { input: './roost.json', output: 'generated', plugins }
    writeFileSync(join(built, 'roost.json'), JSON.stringify(await laptop.ask('/v1/openapi.json')))
    writeFileSync(join(built, 'openapi-ts.config.mjs'), `export default ${JSON.stringify(config)}`)
    await build(`${GENERATOR} >&2; cp "$HERE/use-generated.mts" .; ln -s "$ROOT/node_modules" .
      node_modules/.bin/rolldown use-generated.mts --platform node --file use-generated.mjs`)
    laptop.write('project/in.txt', 'from a folder')
    expect((await runAs(laptop, `eval "$(roost api env)"; node ${built}/use-generated.mjs`)).stdout).toBe(
      'owner-pc\nfrom a volume\nFROM A FOLDER\ndone\nout.txt FROM A FOLDER\nroost\nJOB_MALFORMED\n',
    )
    expect(readFileSync(join(laptop.home, 'project/out.txt'), 'utf8')).toBe('FROM A FOLDER')
    await build(
      'node_modules/.bin/tsc --noEmit --strict --skipLibCheck --types node --module preserve use-generated.mts >&2',
    )
  })

  test('the C++ library installs without warnings, and a guest runs its tour', async () => {
    await build(`export CXXFLAGS='-O0 -pipe -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Werror'
      cmake -S "$("$ROOT/roost" sdk cpp)" -B library -DCMAKE_UNITY_BUILD=ON -DCMAKE_UNITY_BUILD_BATCH_SIZE=0
      cmake --build library; cmake --install library --prefix prefix
      cmake -S "$HERE" -B cpp -DCMAKE_PREFIX_PATH="$PWD/prefix"; cmake --build cpp`)
    const script = `mkdir tour; cd tour; cp ${built}/cpp/examples/tour .; roost fs mk cpp >&2; ./tour cpp`
    expect((await runAs(guest, script)).stdout).toBe(TOUR)
  })

  test("the Java library compiles without warnings, and the daemon's owner runs its tour", async () => {
    await build(`mkdir java; ${JAVA} "$HERE/Build.java" "$("$ROOT/roost" sdk java)" "$HERE/Checks.java"`)
    const script = `cp ${built}/java/* .; roost fs mk java >&2; ${JAVA} -cp roost.jar:. Tour java`
    expect((await runAs(owner, script)).stdout).toBe(TOUR)
  })

  test('both libraries report errors, stream large files, and outlast a restart of the daemon', async () => {
    const { id } = await owner.ask('/v1/jobs', { job: { run: 'true', hold: true } })
    const programs = [`${built}/cpp/examples/tour --check`, `${JAVA} -ea -cp roost.jar:. Checks`].map((one) =>
      runAs(owner, `${one} ${id}`),
    )
    await Promise.all(programs.map((program) => Promise.race([program, once(program.child.stdout!, 'data')])))
    await owner.kill(owner.daemon!)
    await grid.start(owner)
    await owner.ask(`/v1/jobs/${id}/release`, {})
    expect(await Promise.all(programs)).toMatchObject([{ stdout: 'ready\n' }, { stdout: 'ready\n' }])
  })

  test("a guest's API refuses them once they are revoked, and can be stopped", async () => {
    const { socket } = await guest.json('api', 'env')
    await owner.ask('/vo/revocations', { targets: ['guest'] })
    const { stdout } = await runAs(
      guest,
      `curl -s --unix-socket ${socket} http://roost/v1/xfs/volumes/cpp/names?path=/`,
    )
    expect(stdout).toContain('CREDENTIAL_REVOKED')
    expect(await guest.json('api', 'stop')).toEqual({ wasRunning: true })
    await until('its socket is gone', () => !existsSync(socket))
  })
})
