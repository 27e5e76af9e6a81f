import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Machine, until } from '../../../support/machine.ts'
import { gridOf, type Member } from '../../../support/machines.ts'
import { hasCondaPackages, PYTHON } from '../../../support/python.ts'
import { hasRegistry, startRegistry, type Registry } from '../../../support/registry.ts'
import { serveFile } from '../../../support/web-server.ts'
import { isolators } from '../../execution/isolators.ts'
import { makeLayout, writeTree } from '../../execution/layout.ts'
import { makeMinimalRoot } from '../../execution/minimal-root.ts'

describe.runIf(hasRegistry && isolators.some((one) => !one.containersProblem))('roost tes serve', () => {
  const machines: Machine[] = []
  let member: Member
  let registry: Registry
  let server: { child: ChildProcess; url: string; token: string }

  const at = (path: string): string => join(member.machine.home, 'files', path)
  const read = (path: string): string => readFileSync(at(path), 'utf8')
  const sh = (script: string, image = 'one') => ({ image: `${registry.host}/${image}`, command: ['sh', '-ec', script] })

  async function startServer({ env } = member.machine): Promise<void> {
    const args = ['--json', 'tes', 'serve', '--port', '0', '--allow', at(''), '--allow', at('../.config')]
    const child = spawn(join(import.meta.dirname, '../../../../roost'), args, {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const { url, tokenFile } = JSON.parse(String(await once(child.stdout, 'data')))
    server = { child, url, token: readFileSync(tokenFile, 'utf8') }
  }

  async function call(path: string, body?: object, token = server.token): Promise<any> {
    const init = {
      headers: { authorization: `Bearer ${token}` },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    }
    const response = await fetch(`${server.url}/ga4gh/tes/v1${path}`, init)
    return { ...((await response.json()) as object), ...(!response.ok && { status: response.status }) }
  }

  async function waitFor(id: string, state: string): Promise<any> {
    await until(state, async () =>
      new RegExp(`${state}|COMPLETE|ERROR|CANCELED`).test((await call(`/tasks/${id}`)).state),
    )
    const task = await call(`/tasks/${id}?view=FULL`)
    expect(task.state, JSON.stringify(task.logs)).toBe(state)
    return task
  }

  async function run(task: object, state = 'COMPLETE'): Promise<any> {
    const created = await call('/tasks', task)
    expect(created).toEqual({ id: expect.any(String) })
    return waitFor(created.id, state)
  }

  beforeAll(async () => {
    member = (await gridOf(1, machines))[0]!
    writeTree(at(''), {
      'a b.txt': 'local\n',
      'tree/x/deep': 'deep\n',
      'tree/.hidden': 'hidden\n',
      '../outside': 'private',
    })
    symlinkSync('..', at('up'))
    registry = await startRegistry(at('../registry'))
    const root = makeMinimalRoot(at('../root'), 'one')
    await registry.push('one', 'latest', [makeLayout(at('../one'), [root])])
    const layer = writeTree(at('../layer'), { 'etc/os-release': 'two\n' })
    await registry.push('two', 'latest', [makeLayout(at('../two'), [root, layer], { workdir: '/etc' })])
    await startServer()
  })
  afterAll(async () => {
    server.child.kill('SIGKILL')
    await registry.stop()
    for (const machine of machines) await machine.end()
  })

  test.runIf(hasCondaPackages('py-tes'))('serves py-tes', async () => {
    const args = [join(import.meta.dirname, 'client.py'), server.url, server.token, sh('').image, at('')]
    // py-tes 0.4 prints debugging lines of its own.
    expect((await promisify(execFile)(PYTHON, args, { env: {} })).stdout).toMatch(/^ok$/m)
  })

  test('runs executors in their own images on shared files, with every kind of input and output', async () => {
    const { machine } = member
    await machine.json('fs', 'mk', 'home', '--copies', '1')
    await machine.runWith({ stdin: 'volume\n' }, 'fs', 'put', '-', 'home:/in')
    let uploaded = ''
    const { url } = await serveFile(async (request, response) => {
      uploaded += await text(request)
      response.end('web\n')
    })
    const first = `cat /etc/os-release /etc/tool.conf a tree/x/deep web volume >/vol/all; echo edited >web; rm volume
      perl -e 'mkdir "/vol/.git"; mkdir "/out/empty"; symlink "/in/tree", "/out/link"'; echo $WORD >/vol/.git/HEAD; exit 3`
    const second =
      'cat - os-release /in/web /vol/.git/HEAD; ls /in >&2; echo 1 >/out/1.csv; echo 2 >/out/2.csv; echo top >/top'
    const task = await run({
      name: 'all kinds',
      tags: { project: 'x', empty: '' },
      volumes: ['/vol/'],
      resources: { cpu_cores: 1, ram_gb: 0.1, disk_gb: 0.01, backend_parameters: { TIME: '1h', VmSize: 'large' } },
      inputs: [
        { path: '/etc/tool.conf', content: 'inline\n', url: null },
        { path: '/in/a', url: at('a b.txt') },
        { path: '/in/tree', url: `file://${at('tree')}` },
        { path: '/in/web', url },
        { path: '/in/volume', url: 'home:/in' },
      ],
      executors: [
        { ...sh(first), workdir: '/in', env: { WORD: 'env' }, ignore_error: true },
        { ...sh(second, 'two'), stdin: '/vol/all', stdout: '/tmp/stdout' },
      ],
      outputs: [
        { path: '/tmp/stdout', url: at('new/stdout') },
        { path: '/out', url: at('out'), type: 'DIRECTORY' },
        { path: '/out/*.csv', path_prefix: '/out/', url: 'roost://home/x/y' },
        { path: '/top', url },
      ],
    })
    const stdout = 'one\ninline\nlocal\ndeep\nweb\nvolume\ntwo\nedited\nenv\n'
    expect([read('new/stdout'), read('out/link/.hidden'), uploaded]).toEqual([stdout, 'hidden\n', 'top\n'])
    expect(readdirSync(at('out'))).toEqual(['1.csv', '2.csv', 'empty', 'link'])
    expect((await machine.run('fs', 'cat', 'home:/x/y/2.csv')).stdout).toBe('2\n')
    expect(task.logs[0].logs).toMatchObject([
      { exit_code: 3 },
      { exit_code: 0, stdout, stderr: expect.stringMatching(/^roost: pulled .*\na\ntree\nweb\n$/) },
    ])
    expect(task.logs[0].outputs).toContainEqual({ url: 'roost://home/x/y/1.csv', path: '/out/1.csv', size_bytes: '2' })
    expect(task.logs[0].system_logs[0]).toContain('VmSize')
    expect(task.resources.backend_parameters).toEqual({ TIME: '1h' })

    const minimal = { id: task.id, state: 'COMPLETE' }
    expect(await call(`/tasks/${task.id}`)).toEqual(minimal)
    expect(JSON.stringify(await call(`/tasks/${task.id}?view=BASIC`))).not.toMatch(/inline|system_logs/)
    for (const query of [
      'name_prefix=all&state=COMPLETE',
      'tag_key=project',
      'tag_key=project&tag_value=x&tag_key=empty',
    ])
      expect(await call(`/tasks?${query}`)).toEqual({ tasks: [minimal] })
    for (const query of [
      'name_prefix=kinds',
      'state=RUNNING',
      'tag_key=project&tag_value=y',
      'tag_key=project&tag_key=other',
    ])
      expect(await call(`/tasks?${query}`)).toEqual({ tasks: [] })
  })

  test('stops at a failed executor, and tells its errors from those of the system', async () => {
    const outputs = [{ path: '/log', url: at('log') }]
    const [failed, missing] = await Promise.all([
      run({ executors: [sh('echo why >/log; exit 7'), sh('echo late >/log')], outputs }, 'EXECUTOR_ERROR'),
      run({ executors: [sh('true')], outputs }, 'SYSTEM_ERROR'),
      run({ executors: [sh('true', 'no-such-image')] }, 'SYSTEM_ERROR'),
    ])
    expect([failed.logs[0].logs, read('log')]).toMatchObject([[{ exit_code: 7 }], 'why\n'])
    expect(missing.logs[0].system_logs).toContain('output /log is missing')
  })

  test('refuses bad requests, and local files that are not allowed', async () => {
    const executors = [sh('true')]
    expect(await call('/service-info')).toMatchObject({ type: { artifact: 'tes', version: '1.1.0' } })
    expect(await call('/tasks', { executors }, 'wrong')).toMatchObject({ status: 401 })
    expect(await call('/tasks/unknown:cancel', {})).toMatchObject({ status: 404 })
    expect(await call('/tasks?page_size=2048')).toMatchObject({ status: 400 })
    for (const bad of [{ executors: [] }, { volumes: ['relative'] }, { inputs: [{ path: '/a', url: at('absent') }] }])
      expect(await call('/tasks', { executors, ...bad })).toMatchObject({ status: 400 })
    for (const url of [
      at('../outside'),
      at('up/outside'),
      `file://${at('')}/%2E%2E/outside`,
      at('../.config/roost/user.key'),
    ])
      for (const field of ['inputs', 'outputs'])
        expect(await call('/tasks', { executors, [field]: [{ path: '/a', url }] })).toMatchObject({ status: 403 })
    const outputs = [{ path: '/out', url: at(''), type: 'DIRECTORY' }]
    await run({ executors: [sh('echo x >/out/up/new')], volumes: ['/out/up'], outputs }, 'SYSTEM_ERROR')
    expect(existsSync(at('../new'))).toBe(false)
    expect(await member.machine.run('tes', 'serve', '--port', '0')).toMatchObject({ status: 7 })
  })

  test('continues a task, and runs each executor once, after the server and the daemon are killed', async () => {
    const { machine } = member
    const { id } = await call('/tasks', {
      executors: [sh('echo 1 >>/v/log; until [ -e /v/go ]; do sleep 0.1; done'), sh('echo 2 >>/v/log')],
      outputs: [{ path: '/v/log', url: at('resumed') }],
    })
    const { jobs } = (await waitFor(id, 'RUNNING')).logs[0].metadata
    await machine.kill(server.child)
    await startServer()
    await machine.kill(member.daemon)
    const later = await call('/tasks', { executors: [sh('true')] })
    member.daemon = await machine.up()
    await machine.run('exec', jobs, '--', 'touch', '/v/go')
    await Promise.all([waitFor(id, 'COMPLETE'), waitFor(later.id, 'COMPLETE')])
    expect(read('resumed')).toBe('1\n2\n')
    expect((await machine.json('ps', '--all', '--label', `tes=${id}`)).jobs).toHaveLength(2)
  })

  test("serves from a laptop, and passes files between executors on other members' nodes", async () => {
    const invite = async (): Promise<string> => (await member.machine.json('invite')).ticket
    for (const name of ['left', 'right']) {
      const node = new Machine({ ROOST_NAME: name })
      machines.push(node)
      makeMinimalRoot(join(node.home, 'images', name), name)
      node.configure(`plugins: { aem: { images: ${node.home}/images } }`)
      await node.up('--join', await invite())
    }
    const laptop = new Machine({ ROOST_USER_NAME: 'carol' })
    machines.push(laptop)
    onTestFinished(async () => void (await laptop.run('down')))
    await laptop.json('join', '--client', await invite())
    await member.machine.kill(server.child)
    await startServer(laptop)
    const task = await run({
      inputs: [{ path: '/in', url: at('tree') }],
      executors: [
        { ...sh('cat /in/x/deep /etc/os-release >/out/log'), image: 'node://left' },
        { ...sh('cat /etc/os-release >>/out/log; echo done'), image: 'node://right' },
      ],
      outputs: [{ path: '/out/log', url: at('remote') }],
    })
    expect([read('remote'), task.logs[0].logs[1].stdout]).toEqual(['deep\nleft\nright\n', 'done\n'])
  })
})
