import { hash } from 'node:crypto'
import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { describe, expect, test } from 'vitest'
import { archiveOf, collectEnvironmentFiles } from '../../../aem/environment-files/index.ts'
import { findEnvironmentTools } from '../../../aem/execution/environments/tools.ts'
import { Environments, type HostCapabilities } from '../../../aem/execution/index.ts'
import {
  elementIdOf,
  ENVIRONMENT_ARCHIVE,
  SECRETS_INPUT,
  type InputFile,
  type UnitOrder,
} from '../../../aem/protocol/index.ts'
import { DiskCipher, encodeSecrets } from '../../../aem/secrets/index.ts'
import { writeTree } from '../../support/gpus.ts'
import { leaksOf } from '../../support/leaks.ts'
import { until } from '../../support/machine.ts'
import { writeSourcePackage } from '../../support/python-packages.ts'
import { execIn, NODE, orderFor, quiet, run, startLauncher, temporaryDirectory, text, type Started } from './fixture.ts'
import { isolators } from './isolators.ts'

const uploaded = new Map<string, Uint8Array>()

function upload(name: string, bytes: Uint8Array): InputFile {
  const sha256 = hash('sha256', bytes)
  uploaded.set(sha256, bytes)
  return { name, bytes: bytes.length, sha256 }
}

/** Returns the fields of an order whose environment runs `script` when it is built. */
async function building(script: string): Promise<Partial<UnitOrder>> {
  const directory = temporaryDirectory()
  writeSourcePackage(directory, script)
  writeFileSync(join(directory, 'requirements.txt'), '.\n')
  const files = await collectEnvironmentFiles(join(directory, 'requirements.txt'))
  const input = upload(ENVIRONMENT_ARCHIVE, await buffer(archiveOf(files)))
  return { inputs: [input], envFrom: { file: 'requirements.txt', sha256: input.sha256 } }
}

interface NodeOptions {
  readonly data?: string
  readonly bytesMax?: number
  readonly capabilities?: HostCapabilities
  readonly env?: NodeJS.ProcessEnv
}

async function startNode(options: NodeOptions = {}): Promise<Started & { data: string; cached(): string[] }> {
  const {
    data = temporaryDirectory(),
    capabilities = {},
    env = { ...process.env, UV_OFFLINE: '1' },
    bytesMax,
  } = options
  const root = join(data, 'environments')
  const started = startLauncher({
    root: join(data, 'units'),
    capabilities,
    cipher: new DiskCipher({ sign: () => new Uint8Array(64) }),
    environments: await Environments.open({
      root,
      bytesMax,
      isOwner: (member) => member === NODE,
      capabilities,
      env,
      log: quiet,
    }),
    fetchInput: async ({ inputs, secrets }, name) =>
      ReadableStream.from([uploaded.get((name === SECRETS_INPUT ? secrets : inputs[0])!.sha256)!]),
  })
  return { ...started, data, cached: () => readdirSync(root) }
}

async function outputOf(node: Started, command: string, fields: Partial<UnitOrder>): Promise<string> {
  const order = orderFor(command, fields)
  expect(await run(node, order), text(node, order.unitId, 'stderr')).toEqual({ kind: 'exited', code: 0 })
  return text(node, order.unitId).trim()
}

test('a node without the tool does not advertise it and refuses the unit', async () => {
  const { launcher } = await startNode({ env: {} })
  expect(launcher.attributes()).not.toHaveProperty('EnvironmentTools')
  expect(launcher.refusalFor(orderFor('true', await building('')))).toBe('this node cannot build environments with uv')
})

describe.runIf(findEnvironmentTools(process.env).has('uv'))('with uv', () => {
  test('100 units that start together share one build, which survives a restart', async () => {
    const node = await startNode()
    const fields = await building(`echo once >>${node.data}/builds`)
    const paths = await Promise.all(Array.from({ length: 100 }, () => outputOf(node, 'echo $VIRTUAL_ENV', fields)))
    const restarted = await startNode({ data: node.data })
    expect(new Set(paths)).toEqual(new Set([await outputOf(restarted, 'echo $VIRTUAL_ENV', fields)]))
    expect(readFileSync(`${node.data}/builds`, 'utf8')).toBe('once\n')
  })

  test('stopping a unit kills its build, and a waiting unit starts over', async () => {
    const node = await startNode()
    const fields = await building(`if mkdir ${node.data}/first; then sleep 300; fi; echo second`)
    const first = orderFor('true', fields)
    const stopped = node.launcher.start(first).catch((error: unknown) => error)
    await until('the build runs', () => existsSync(`${node.data}/first`))
    const [abandoned] = node.cached()
    const second = outputOf(node, 'python -m built', fields)
    // The signal's result says only whether the unit ended within 5 s.
    await node.launcher.signal(first.unitId, 'TERM').catch(() => {})
    expect(await stopped).toMatchObject({ code: 'CANCELLED' })
    expect(await second).toBe('second')
    expect(node.cached()).not.toContain(abandoned)
    await until('no process of the first build is left', () => leaksOf(abandoned!, []).length === 0)
  })

  test('a failed build is reported without its secrets, is tried three times per array, and is not kept', async () => {
    const node = await startNode()
    const script = `cd ${node.data}; printf x >>builds; [ ! -e broken ] || { echo "refused $UV_TOKEN" >&2; exit 1; }`
    const secrets = upload(SECRETS_INPUT, encodeSecrets({ variables: { UV_TOKEN: 'Xr5uM0aGk3' } }))
    const fields = { ...(await building(script)), secrets }
    writeFileSync(`${node.data}/broken`, '')
    const { jobId } = orderFor('')
    const orders = [1, 2, 3, 4].map((index) =>
      orderFor('true', { ...fields, jobId: elementIdOf(jobId, index), attempt: 1, array: { index, count: 4 } }),
    )
    for (const order of orders) await expect(node.launcher.start(order)).rejects.toThrow('cannot build the environment')
    expect(text(node, orders[0]!.unitId, 'stderr')).toContain('refused ***')
    expect([readFileSync(`${node.data}/builds`, 'utf8'), node.cached()]).toEqual(['xxx', []])
    rmSync(`${node.data}/broken`)
    await outputOf(node, 'python -m built', fields)
    expect(leaksOf('Xr5uM0aGk3', [node.data])).toEqual([])
  })

  test('an environment that a job has changed is replaced', async () => {
    const [node, fields] = [await startNode(), await building('echo intact')]
    await outputOf(node, 'rm "$VIRTUAL_ENV"/lib/*/site-packages/built.py', fields)
    expect(await outputOf(node, 'python -m built', fields)).toBe('intact')
    expect(node.cached()).toHaveLength(1)
  })

  test('a full cache evicts environments that are not in use, and refuses one that is too large', async () => {
    const node = await startNode({ bytesMax: 4_000_000 })
    const sized = (bytes: number): Promise<Partial<UnitOrder>> => building(`head -c ${bytes} /dev/urandom >ballast`)
    const running = orderFor('echo $ROOST_ENV; sleep 300', await sized(2_000_000))
    await node.launcher.start(running)
    const idle = await outputOf(node, 'echo $ROOST_ENV', await sized(2_000_001))
    const latest = await outputOf(node, 'echo $ROOST_ENV', await sized(1))
    const inUse = (await execIn(node, running, 'printf %s $ROOST_ENV')).stdout
    await node.launcher.signal(running.unitId, 'KILL')
    expect([inUse, idle, latest].map(existsSync)).toEqual([true, false, true])
    await expect(node.launcher.start(orderFor('true', await sized(5_000_000)))).rejects.toThrow("this node's limit")
  })

  test.runIf(process.getuid!() === 0).each(isolators)(
    'under $name, each member gets a read-only environment that was built with the rights of its job',
    async ({ isolator }) => {
      const users = { self: 'owner', ids: { first: 310_000, last: 310_001 } }
      const node = await startNode({ capabilities: { isolator, users }, bytesMax: 4_000_000 })
      const script = `id -u; [ -e ${node.root} ] || echo hidden; tail -n +2 /proc/net/route | wc -l`
      const fields = { ...(await building(script)), isolate: { network: false } }
      const command = 'python -m built && ! touch "$VIRTUAL_ENV/file"'
      expect(await outputOf(node, command, { ...fields, owner: 'first' })).toBe('310000\nhidden\n0')
      expect(await outputOf(node, command, { ...fields, owner: 'second' })).toBe('310001\nhidden\n0')
    },
  )

  describe.runIf(process.getuid!() === 0).each(isolators)('behind a launcher, under $name', ({ isolator }) => {
    const capabilities = { isolator, users: { self: NODE, ids: { first: 310_000, last: 310_001 } } }

    /** Starts a node whose uv runs `guard`, and then a program that isolation hides. */
    function startWithLauncher(guard: string): ReturnType<typeof startNode> {
      const directory = temporaryDirectory()
      copyFileSync(findEnvironmentTools(process.env).get('uv')!, `${directory}/uv`)
      writeTree(directory, { 'shims/uv': `#!/bin/sh\n${guard}\nexec ${directory}/uv "$@"\n` })
      return startNode({ capabilities, env: { PATH: `${directory}/shims:/usr/bin:/bin`, UV_OFFLINE: '1' } })
    }

    test("the real program builds other members' environments", async () => {
      const node = await startWithLauncher('')
      expect(node.launcher.attributes()['EnvironmentTools']).toEqual(['uv'])
      expect(await outputOf(node, 'python -m built', { ...(await building('echo ok')), owner: 'guest' })).toBe('ok')
    })

    test('a tool whose real program is unknown serves only the owner', async () => {
      const node = await startWithLauncher('[ "$1" != run ] || exit 1')
      const fields = await building('echo ok')
      expect(node.launcher.attributes()).not.toHaveProperty('EnvironmentTools')
      expect(node.launcher.attributes()['UnisolatedTools']).toEqual(['uv'])
      expect(node.launcher.refusalFor(orderFor('true', { ...fields, owner: 'guest' }))).toMatch('not work in isolation')
      expect(node.launcher.checks().map(({ detail }) => detail)).toContainEqual(expect.stringMatching(/shims.uv does/))
      expect(await outputOf(node, 'python -m built', { ...fields, owner: NODE })).toBe('ok')
    })
  })
})
