import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { linkSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Machine, until } from '../../../support/machine.ts'
import { canMount } from '../../../support/mount.ts'
import { findFreePort } from '../../../support/ports.ts'
import { CONDA_BIN, hasCondaPackages } from '../../../support/python.ts'
import { s3Environment, sendS3 } from '../../../support/s3.ts'
import { unpackScript } from './unpack-script.ts'

/** An archive in the S3 server Garage, through rclone. */

const MIB = 1_048_576
const DECRYPT = join(import.meta.dirname, '../../../../examples/archive/decrypt.py')
const ODD_NAMES = ['-rf', 'a b', '$(touch x);`y`', 'back\\slash', 'new\nline', '{name}', 'é'.repeat(100)]

describe.skipIf(!hasCondaPackages('garage', 'rclone', 'cryptography') || !canMount())('rclone', () => {
  const machine = new Machine()
  const local = (path: string): string => join(machine.home, path)
  const large = randomBytes(3 * MIB + 5)
  let garage: ChildProcess

  async function sh(script: string): Promise<string> {
    return (await promisify(execFile)('sh', ['-ec', script], { env: machine.env, cwd: machine.home })).stdout
  }
  /** Unpacks and checks the bundles of a volume, as the manual says. */
  const unpack = (volume: string): Promise<string> =>
    sh(`rclone copy --include '${volume}-*' s3:cold/roost ${volume}-bundles; cd ${volume}-bundles
      ${unpackScript(volume)}`)

  beforeAll(async () => {
    const [rpcPort, port] = [await findFreePort(), await findFreePort()]
    const key = { accessKeyId: `GK${'1'.repeat(24)}`, secretAccessKey: randomBytes(32).toString('hex') }
    Object.assign(machine.env, s3Environment({ ...key, endpoint: `http://127.0.0.1:${port}` }, machine.home), {
      PATH: `${process.env['PATH']}:${CONDA_BIN}`,
      GARAGE_CONFIG_FILE: local('garage.toml'),
    })
    writeFileSync(
      local('garage.toml'),
      `metadata_dir = "${local('meta')}"\ndata_dir = "${local('blocks')}"\ndb_engine = "sqlite"\nreplication_factor = 1
      rpc_bind_addr = "127.0.0.1:${rpcPort}"\nrpc_public_addr = "127.0.0.1:${rpcPort}"\nrpc_secret = "${randomBytes(32).toString('hex')}"
      [s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:${port}"\n`,
    )
    garage = spawn('garage', ['server'], { env: machine.env, stdio: 'ignore' })
    machine.configure('plugins: { xfs: { archives: { cold: { rclone: "s3:cold/roost", bundle: 2MiB } } } }')
    await machine.up()
    await until('Garage answers', () => sh('garage status').then(Boolean, () => false))
    await sh(`garage layout assign -z z -c 1G "$(garage node id -q | cut -c1-16)"; garage layout apply --version 1
      garage key import --yes -n lab ${key.accessKeyId} ${key.secretAccessKey}
      garage bucket create cold; garage bucket allow --read --write --owner cold --key lab`)
    mkdirSync(local('tree/odd/empty'), { recursive: true })
    for (const name of ODD_NAMES) writeFileSync(local(`tree/odd/${name}`), name)
    writeFileSync(local('tree/large'), large)
    writeFileSync(local('tree/nothing'), '')
    linkSync(local('tree/odd/a b'), local('tree/odd/twin'))
    symlinkSync('large', local('tree/link'))
  }, 120_000)
  afterAll(async () => {
    await machine.run('fs', 'unmount', '--force', local('mnt'))
    await machine.kill(garage)
    await machine.end()
  })

  test('archives a tree once, in bundles that tar and sha256sum read', async () => {
    await machine.json('fs', 'mk', 'lab')
    await machine.json('fs', 'mount', 'lab', 'mnt')
    // The truncation leaves an object that is longer than its part of the file, and then a hole.
    await sh(
      'cp -a tree mnt/; for top in . mnt; do truncate -s 1500000 $top/tree/large; truncate -s 4M $top/tree/large; done',
    )
    expect((await machine.run('fs', 'archive', 'lab:/tree')).stdout).toBe('archived 8 files (4.0 MiB)\n')
    expect((await machine.run('fs', 'archive', '--free', 'lab:/tree')).stdout).toBe(
      'archived 0 files (0 B), and freed 8 files\n',
    )
    await unpack('lab')
    expect(readdirSync(local('lab-bundles')).filter((name) => name.endsWith('.tar'))).toHaveLength(2)
    expect(await sh('diff -r --no-dereference tree lab-bundles/lab/tree')).toBe('')
    for (const check of ['health', 'scrub']) expect(await machine.run('fs', check, 'lab')).toMatchObject({ status: 0 })
  })

  test('a mount and S3 list a freed file, and refuse to read it', async () => {
    expect(await sh('stat -c %s mnt/tree/large')).toBe(`${4 * MIB}\n`)
    for (const command of ['cat mnt/tree/odd/twin', 'echo more >>mnt/tree/large', 'truncate -s 5 mnt/tree/large'])
      await expect(sh(command)).rejects.toThrow('No data available')
    await machine.json('fs', 's3', 'serve', '--port', '0')
    const [key, path] = [await machine.json('fs', 's3', 'key'), '/lab/tree/large']
    expect((await sendS3(key, { method: 'HEAD', path })).headers['content-length']).toBe(String(4 * MIB))
    for (const request of [{ path }, { method: 'PUT', path: '/lab/copy', headers: { 'x-amz-copy-source': path } }])
      expect(await text(await sendS3(key, request))).toContain('<Code>InvalidObjectState</Code>')
    for (const command of ['export lab:/tree out.tar', 'cp lab:/tree/large lab:/copy', 'get -r lab:/tree got'])
      expect((await machine.run('fs', ...command.split(' '))).stderr).toMatch(/is archived.*roost fs recall/)
    // The copy goes on past a freed file.
    const { status, stderr } = await machine.run('fs', 'sync', 'lab:/tree/', 'synced')
    expect([status === 0, stderr.match(/\(FILE_ARCHIVED\)/g)?.length]).toEqual([false, ODD_NAMES.length + 2])
  })

  test('recalls the same bytes, apart from a file that was overwritten', async () => {
    await sh('for top in . mnt; do echo new >$top/tree/odd/-rf; done')
    expect((await machine.run('fs', 'recall', 'lab:/tree')).stdout).toMatch(/^recalled 7 files/)
    expect(await sh('diff -r --no-dereference tree mnt/tree')).toBe('')
  })

  test('takes a 403 for rejected credentials, and works again once the key is allowed', async () => {
    const permissions = '--read --write --owner cold --key lab'
    await sh(`garage bucket deny ${permissions}`)
    const { stdout } = await machine.run('doctor')
    await sh(`garage bucket allow ${permissions}`)
    expect(stdout).toMatch(/failed +archive cold .*rejected the credentials.*403/)
    expect((await machine.run('doctor')).stdout).toMatch(/ok +archive cold/)
  })

  test('archives an encrypted volume as ciphertext, which the example decrypts', async () => {
    await machine.json('fs', 'mk', 'vault', '--encrypted')
    await machine.json('fs', 'put', 'tree/large', 'tree/nothing', 'vault:/')
    await machine.json('fs', 'mkdir', 'vault:/sub')
    await machine.json('fs', 'ln', 'vault:/large', 'vault:/sub/twin')
    await machine.json('fs', 'archive', '--free', 'vault:/')
    await unpack('vault')
    const [bundle] = readdirSync(local('vault-bundles')).filter((name) => name.endsWith('.tar'))
    expect(readFileSync(local(`vault-bundles/${bundle}`)).includes(large.subarray(0, 32))).toBe(false)
    writeFileSync(local('vault.key'), (await machine.run('fs', 'key', 'vault')).stdout)
    for (const [name, original] of Object.entries({ large: 'large', 'sub/twin': 'large', nothing: 'nothing' }))
      await sh(`${join(CONDA_BIN, 'python')} ${DECRYPT} vault.key vault-bundles/vault/${name} plain
        cmp plain tree/${original}; rm plain`)
    await machine.json('fs', 'recall', 'vault:/large')
    await machine.json('fs', 'get', 'vault:/large', 'recalled')
    expect(await sh('cmp recalled tree/large')).toBe('')
  })
})
