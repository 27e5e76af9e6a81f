import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MIB, run } from '../../../bench/support/copies.ts'
import { Machine } from '../../support/machine.ts'
import { CONDA_BIN, hasCondaPackages } from '../../support/python.ts'
import { s3Environment, sendS3, type S3Credentials } from '../../support/s3.ts'

/** The S3 gateway with the real boto3, AWS CLI and rclone. */

const CASES = join(import.meta.dirname, 'boto3_cases.py')

describe.skipIf(!hasCondaPackages('boto3', 'awscli', 'rclone'))('S3 clients', { timeout: 240_000 }, () => {
  const machine = new Machine()
  const local = (path: string): string => join(machine.home, path)
  let key: S3Credentials
  let env: NodeJS.ProcessEnv

  async function client(program: string, ...words: string[]): Promise<string> {
    return (await run(join(CONDA_BIN, program), words, { env, cwd: machine.home })).stdout
  }
  const aws = (...words: string[]) => client('aws', '--endpoint-url', env['AWS_ENDPOINT_URL']!, ...words)
  const rclone = (...words: string[]) => client('rclone', ...words)

  beforeAll(async () => {
    await machine.up()
    await Promise.all([machine.json('fs', 'mk', 'home'), machine.json('fs', 'mk', 'secret', '--encrypted')])
    await machine.json('fs', 's3', 'serve', '--port', '0')
    key = await machine.json('fs', 's3', 'key')
    env = s3Environment(key, machine.home)
    mkdirSync(local('tree/a'), { recursive: true })
    for (const [name, sizeBytes] of Object.entries({ large: 9 * MIB + 1, 'a.txt': 5, 'a/é +&%20': 9, empty: 0 })) {
      writeFileSync(local(`tree/${name}`), randomBytes(sizeBytes))
      utimesSync(local(`tree/${name}`), 1_000, 1_000.25)
    }
  }, 120_000)
  afterAll(() => machine.end())

  test('boto3 passes its cases', async () => {
    await expect(client('python', CASES)).resolves.toBe('')
  })

  test('rclone creates a bucket, syncs with times and hashes, and purges it', async () => {
    await rclone('sync', 'tree', 's3:lab/tree', '--s3-upload-cutoff', '6M')
    await rclone('check', 'tree', 's3:lab/tree')
    await machine.json('fs', 'get', '-r', 'lab:/tree', 'fetched')
    await run('diff', ['-r', local('tree'), local('fetched')])
    utimesSync(local('tree/a.txt'), 2_000, 2_000.5)
    await rclone('sync', 'tree', 's3:lab/tree')
    expect(await machine.ask('/xfs/volumes/lab/entry?path=/tree/a.txt')).toMatchObject({ modifiedMs: 2_000_500 })
    await rclone('purge', 's3:lab')
    expect(await rclone('lsf', 's3:')).toBe('home/\nsecret/\n')
  })

  test('the AWS CLI syncs a tree once, and copies it to an encrypted volume', async () => {
    await aws('s3', 'sync', 'tree', 's3://home/tree')
    expect(await aws('s3', 'sync', '--delete', 'tree', 's3://home/tree')).toBe('')
    await aws('s3', 'cp', '--recursive', 's3://home/tree', 's3://secret/tree')
    await machine.json('fs', 'get', '-r', 'secret:/tree', 'decrypted')
    await run('diff', ['-r', local('tree'), local('decrypted')])
  })

  test('clients that verify checksums read files that the CLI has changed', async () => {
    await machine.json('fs', 'put', '--at', '2', 'tree/a.txt', 'home:/tree/a/é +&%20')
    const expected = readFileSync(local('tree/a/é +&%20'))
    readFileSync(local('tree/a.txt')).copy(expected, 2)
    await Promise.all([aws('s3', 'sync', 's3://home/tree/a', 'one'), rclone('copy', 's3:home/tree/a', 'other')])
    for (const copy of ['one', 'other']) expect(readFileSync(local(`${copy}/é +&%20`))).toEqual(expected)
  })

  test('S3 and a mount share files, and a write through the mount changes the ETag', async () => {
    const path = '/home/shared/file'
    const { headers } = (
      await sendS3(key, { method: 'PUT', path, body: 'old', headers: { 'x-amz-meta-a': '1' } })
    ).resume()
    mkdirSync(local('mounted'))
    await machine.json('fs', 'mount', 'home', 'mounted')
    try {
      const script = 'cat file && printf n 1<>file && mkdir made && printf text > made/new'
      expect((await run('sh', ['-c', `cd mounted/shared && ${script}`], { cwd: machine.home })).stdout).toBe('old')
      const changed = await sendS3(key, { path, headers: { 'if-none-match': headers.etag! } })
      expect([await text(changed), changed.headers['x-amz-meta-a']]).toEqual(['nld', undefined])
      expect(await rclone('cat', 's3:home/shared/made')).toBe('text')
    } finally {
      await machine.json('fs', 'unmount', 'mounted')
    }
  })

  test('all three work over TLS, with the configuration that `key` prints', async () => {
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -out cert -keyout key'
    await run('openssl', [...request.split(' '), '-addext', 'subjectAltName=IP:127.0.0.1'], { cwd: machine.home })
    const { endpoint } = await machine.json('fs', 's3', 'serve', '--tls-cert', 'cert', '--tls-key', 'key')
    expect(endpoint).toBe(env['AWS_ENDPOINT_URL']!.replace('http', 'https'))
    for (const format of ['aws', 'rclone']) {
      const { stdout } = await machine.run('fs', 's3', 'key', '--format', format)
      expect(stdout).toContain(endpoint)
      writeFileSync(local(`${format}.conf`), stdout)
    }
    Object.assign(env, { AWS_ENDPOINT_URL: endpoint, AWS_CONFIG_FILE: 'aws.conf', REQUESTS_CA_BUNDLE: 'cert' })
    await Promise.all([
      client('python', CASES, 'Transfers'),
      aws('--profile', 'roost', 's3', 'sync', 'tree', 's3://home/tls'),
    ])
    const options = ['--config', 'rclone.conf', '--ca-cert', 'cert']
    await rclone(...options, 'check', '--download', 'tree', 'roost:home/tls')
    await rclone(...options, 'copy', 'tree', 'roost:home/tls-rclone')
  })
})
