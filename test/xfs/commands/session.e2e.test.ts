import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { connect, type RoostClient } from '../../../client.ts'
import { SOCKET_NAME } from '../../../node/data/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { get } from '../../../xfs/commands/copy.ts'
import { makeLocalDirectory } from '../../../xfs/commands/local-file.ts'
import type { FileEntry } from '../../../xfs/service/index.ts'
import { Machine, until } from '../../support/machine.ts'

/** Runs `roost fs` commands through the real CLI against one daemon. */

let machine: Machine
let client: RoostClient
beforeAll(async () => {
  machine = new Machine()
  await machine.up()
  client = await connect({ dataDir: machine.dataDir, userDir: machine.userDir })
  await fs('mk', 'home', '--shared')
  await fs('mkdir', '-p', 'home:/a/b', 'home:/empty')
  await client.write('home:/a/one.txt', Buffer.from('1\n2\n3\n'))
  await client.write('home:/a/two.txt', Buffer.from('4\n'))
  await fs('ln', '-s', 'a/b', 'home:/link')
})
afterAll(() => machine.end())

async function fs(...words: string[]): Promise<string> {
  const { status, stdout, stderr } = await machine.run('fs', ...words)
  if (status !== 0) throw new Error(stderr)
  return stdout
}

const entryOf = async (path: string) =>
  (await client.fetch(`http://roost/xfs/volumes/home/entry?path=${path}`)).json() as Promise<FileEntry>

test('ls, head and tail print contents, and du, find and where accept patterns', async () => {
  expect(await fs('ls', 'home:/a')).toBe('b\none.txt\ntwo.txt\n')
  expect(await fs('head', '-n', '2', 'home:/a/one.txt')).toBe('1\n2\n')
  expect(await fs('tail', '-n', '2', 'home:/a/one.txt')).toBe('2\n3\n')
  expect(await machine.json('fs', 'du', 'home:/a/*.txt')).toMatchObject({ bytes: 8, filesCount: 2 })
  await fs('attr', 'home:/a/two.txt', 'run=7')
  expect(await fs('find', 'home:/[ae]*', 'run == 7')).toBe('home:/a/two.txt\n')
  expect((await machine.json('fs', 'where', 'home:/a/o*')).pieces).toHaveLength(1)
})

test('find searches all readable volumes if no directory is given', async () => {
  await fs('mk', 'scratch')
  await fs('touch', 'home:/marked', 'scratch:/marked')
  expect(await fs('find', 'name == "marked"')).toBe('home:/marked\nscratch:/marked\n')
  const policy = 'forbid (principal, action == Action::"fs.read", resource == Volume::"scratch");'
  await machine.runWith({ stdin: policy }, 'vo', 'policy', 'set', '-')
  expect(await machine.run('fs', 'find', 'name == "marked"')).toMatchObject({
    status: 0,
    stdout: 'home:/marked\n',
    stderr: expect.stringContaining('skipped 1 directory'),
  })
  await expect(fs('find', 'home:/a')).rejects.toThrow('missing search expression')
})

test('an out-of-range count is rejected with the name of its option', async () => {
  await expect(fs('mk', 'many', '--copies', '9')).rejects.toThrow('--copies must be a whole number from 1 to 8')
  await expect(fs('policy', 'home', '--spare', 'some')).rejects.toThrow('--spare must be a whole number from 0 to 8')
})

test('ln, chmod, chown, touch, rmdir and the maintenance commands take effect', async () => {
  const { modifiedMs } = await entryOf('/a/two.txt')
  const { id: other } = await machine.ask('/status')
  await fs('ln', 'home:/a/two.txt', 'home:/again')
  await fs('chmod', '640', 'home:/again')
  await fs('chown', other, 'home:/again')
  await fs('touch', 'home:/a/t*')
  const entry = await entryOf('/a/two.txt')
  expect(entry).toMatchObject({ linksCount: 2, mode: 0o640, owner: other })
  expect(entry.modifiedMs).toBeGreaterThan(modifiedMs)
  await expect(fs('rmdir', 'home:/empty', 'home:/a')).rejects.toThrow('not empty')
  await expect(entryOf('/empty')).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await fs('revoke', 'home')).toContain('within a minute')
  for (const word of ['repair', 'rebalance']) expect(await fs(word, 'home')).toContain('home')
})

test('chmod recurses only with -R, and does not follow links inside the tree', async () => {
  await fs('mkdir', '-p', 'home:/shared/below')
  await fs('touch', 'home:/shared/below/file', 'home:/private')
  await fs('ln', '-s', '../private', 'home:/shared/link')
  const modes = (): Promise<number[]> =>
    Promise.all(
      ['shared', 'shared/below', 'shared/below/file', 'private'].map(async (path) => (await entryOf(`/${path}`)).mode),
    )
  await fs('chmod', 'o=', 'home:/shared')
  expect(await modes()).toEqual([0o750, 0o755, 0o644, 0o644])
  await fs('chmod', '-R', 'g+rwX,o=', 'home:/shared')
  expect(await modes()).toEqual([0o770, 0o770, 0o660, 0o644])
})

test('head and tail print nothing for an empty file', async () => {
  await fs('touch', 'home:/nothing')
  for (const end of ['head', 'tail'])
    for (const unit of ['-c', '-n']) expect(await fs(end, unit, '5', 'home:/nothing')).toBe('')
})

test('tail -f prints appended data', async () => {
  await client.write('home:/log', Buffer.from('first\n'))
  let printed = ''
  let end!: () => void
  const following = machine.runWith(
    {
      onSpawn(child) {
        child.stdout!.on('data', (text: string) => (printed += text))
        end = () => child.kill('SIGINT')
      },
    },
    ...['fs', 'tail', '-f', 'home:/log'],
  )
  await until('the end is printed', async () => printed === 'first\n')
  await client.append('home:/log', Buffer.from('second\n'))
  await until('more is printed', async () => printed === 'first\nsecond\n')
  end()
  await following
})

test('".." resolves as on a local disk, and never escapes a command\'s target', async () => {
  await expect(fs('rm', '-r', 'home:/a/..')).rejects.toThrow('ends in "." or ".."')
  expect(await fs('cat', 'home:/link/../one.txt', 'home:/../a/two.txt')).toBe('1\n2\n3\n4\n')
  await expect(fs('cp', '-r', 'home:/a', 'home:/link/inner')).rejects.toThrow('into itself')
  mkdirSync(join(machine.home, 'into'))
  await fs('get', '-r', 'home:/a/b/..', 'into')
  expect(readdirSync(join(machine.home, 'into'))).toEqual(['b', 'one.txt', 'two.txt'])
})

test('a trailing slash never removes or moves anything that was not named', async () => {
  await fs('mkdir', '-p', 'home:/runs/1', 'home:/runs/2')
  for (const path of ['notes', '1/log', '2/log']) await client.write(`home:/runs/${path}`, Buffer.from(path))
  await fs('ln', '-s', 'runs/1', 'home:/first')
  await expect(fs('rm', '-r', 'home:/first/')).rejects.toThrow('ENOTDIR')
  await expect(fs('mv', 'home:/first/', 'home:/moved')).rejects.toThrow('ENOTDIR')
  expect(await fs('cat', 'home:/runs/*/log')).toBe('1/log2/log')
  await fs('rm', '-r', 'home:/runs/*/')
  expect(await fs('ls', 'home:/runs')).toBe('notes\n')
})

test('ls shows a dangling link, and mkdir -p fails on an existing file', async () => {
  await fs('ln', '-s', 'gone', 'home:/runs/dangling')
  expect(await fs('ls', '-l', 'home:/runs/dangling')).toContain('dangling -> gone')
  await expect(fs('ls', 'home:/runs/gone')).rejects.toThrow('ENOENT')
  await fs('mkdir', '-p', 'home:/a/b', 'home:/link')
  await expect(fs('mkdir', '-p', 'home:/a/one.txt')).rejects.toThrow('EEXIST')
})

test('touch creates an unmatched pattern literally, and rm -f ignores it', async () => {
  await fs('touch', 'home:/new[1]')
  expect(await entryOf('/new[1]')).toMatchObject({ sizeBytes: 0 })
  await fs('rm', '-f', 'home:/*.tmp', 'home:/new[1]')
  await expect(entryOf('/new[1]')).rejects.toMatchObject({ code: 'ENOENT' })
})

test('a transfer resolves ".." after a link as the volume does', async () => {
  writeFileSync(join(machine.home, 'sent'), 'sent')
  await fs('cp', `file://${machine.home}/sent`, 'home:/link/..')
  expect(await fs('cat', 'home:/a/sent')).toBe('sent')
  await fs('rm', 'home:/a/sent')
  await fs('cp', '-r', 'home:/link/../../a', `file://${machine.home}/carried`)
  expect(readdirSync(join(machine.home, 'carried'))).toEqual(['b', 'one.txt', 'two.txt'])
})

test.each([
  [{ from: 2, until: 3 }, '2'],
  [{ from: 2, until: 2 }, ''],
  [{ from: 0, until: 0 }, ''],
  [{ from: 6 }, ''],
])('the client reads the range %o as %o', async (part, text) => {
  expect(await (await client.read('home:/a/one.txt', part)).text()).toBe(text)
})

test('get -r skips files that it has already downloaded, and overwrites no others', async () => {
  const [one, two] = ['one.txt', 'two.txt'].map((name) => join(machine.home, 'again', 'a', name)) as [string, string]
  mkdirSync(join(machine.home, 'again'))
  await fs('get', '-r', 'home:/a', 'again')
  const { ino } = statSync(one)
  rmSync(two)
  await fs('get', '-r', 'home:/a', 'again')
  expect([statSync(one).ino, readFileSync(two, 'utf8')]).toEqual([ino, '4\n'])
  writeFileSync(two, '5\n')
  await expect(fs('get', '-r', 'home:/a', 'again')).rejects.toThrow('already exists')
})

test('put follows a link given as the source, preserves links in a tree, and skips special files', async () => {
  const at = (name: string): string => join(machine.home, 'mixed', name)
  mkdirSync(at(''))
  writeFileSync(at('run-7'), 'seven')
  symlinkSync('run-7', at('latest'))
  execFileSync('mkfifo', [at('pipe')])
  await fs('put', at('latest'), 'home:/')
  expect(await fs('cat', 'home:/latest')).toBe('seven')
  const { status, stderr } = await machine.run('fs', 'put', '-r', 'mixed', 'home:/')
  expect([status, stderr]).toEqual([0, expect.stringContaining('skipped mixed/pipe')])
  expect(await fs('ls', 'home:/mixed')).toBe('latest\nrun-7\n')
  expect(await fs('stat', 'home:/mixed/latest')).toContain('link to run-7')
})

test('put reads from a pipe, and needs a destination name for it', async () => {
  await machine.runWith({ stdin: 'piped' }, 'fs', 'put', '-', 'home:/piped')
  expect(await fs('cat', 'home:/piped')).toBe('piped')
  await expect(fs('put', '-', 'home:/a')).rejects.toThrow('add a file name')
  const pipe = join(machine.home, 'pipe')
  execFileSync('mkfifo', [pipe])
  await Promise.all([writeFile(pipe, 'named'), fs('put', pipe, 'home:/piped')])
  expect(await fs('cat', 'home:/piped')).toBe('named')
  await expect(fs('put', join(machine.dataDir, SOCKET_NAME), 'home:/piped')).rejects.toThrow('FILE_UNREADABLE')
})

test('a copied directory keeps its mode, even a read-only one', async () => {
  mkdirSync(join(machine.home, 'closed'))
  chmodSync(join(machine.home, 'closed'), 0o500)
  await fs('put', '-r', 'closed', 'home:/')
  expect(await entryOf('/closed')).toMatchObject({ mode: 0o500 })
  await fs('get', '-r', 'home:/closed', 'closed-too')
  expect(statSync(join(machine.home, 'closed-too')).mode & 0o777).toBe(0o500)
})

test('get creates the destination directory, and reports an unwritable destination', async () => {
  await fs('get', 'home:/a/one.txt', 'new/below/')
  expect(readdirSync(join(machine.home, 'new/below'))).toEqual(['one.txt'])
  for (const target of ['/proc/nothing', 'new/below/one.txt', 'new/below/one.txt/x'])
    await expect(fs('get', '-r', 'home:/a', target)).rejects.toThrow('that you can write to')
  await expect(fs('get', 'home:/a/one.txt', 'new/below/one.txt/x')).rejects.toThrow('that you can write to')
})

test('creating the same local directory concurrently succeeds', async () => {
  const path = join(machine.home, 'shared/by/all')
  await Promise.all([1, 2, 3].map(() => makeLocalDirectory(path)))
  expect(statSync(path).isDirectory()).toBe(true)
})

test('get refuses a pipe or standard output as its destination', async () => {
  const pipe = join(machine.home, 'stays')
  execFileSync('mkfifo', [pipe])
  for (const target of [pipe, '-'])
    await expect(fs('get', '--force', 'home:/a/one.txt', target)).rejects.toThrow('roost fs cat')
  expect(statSync(pipe).isFIFO()).toBe(true)
})

test('get handles a 255-byte name, and put and cp report a name that is not UTF-8', async () => {
  const long = 'n'.repeat(255)
  await client.write(`home:/${long}`, Buffer.from('x'))
  await fs('get', `home:/${long}`)
  expect(existsSync(join(machine.home, long))).toBe(true)
  const latin = join(machine.home, 'latin')
  mkdirSync(latin)
  writeFileSync(Buffer.from(join(latin, 'caf\u00e9'), 'latin1'), '')
  await expect(fs('put', '-r', latin, 'home:/')).rejects.toThrow('UTF-8')
  await expect(fs('cp', '-r', `file://${latin}`, 'home:/')).rejects.toThrow('UTF-8')
})

test('an interrupted get resumes unless the file has changed', async () => {
  const MIB = 1_048_576
  const directory = join(machine.home, 'resumed')
  mkdirSync(directory)
  /** Downloads without direct delivery by the daemon, and returns the number of bytes received. */
  const fetchUpTo = async (bytesMax: number, meanwhile?: () => Promise<unknown>): Promise<number> => {
    let bytesCount = 0
    const cut = async function* (body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      for await (const bytes of body) {
        const kept = new Uint8Array(bytes.subarray(0, bytesMax - bytesCount))
        bytesCount += bytes.length
        yield kept
        if (bytesCount > bytesMax) throw new RoostError('CONNECTION_LOST', 'cut')
      }
    }
    const fetch: CommandContext['fetch'] = async (url, init) => {
      if (String(url).endsWith('/deliveries')) {
        await meanwhile?.()
        meanwhile = undefined
        return Response.json({ isDelivered: false })
      }
      const response = await client.fetch(url, init)
      return String(url).includes('/files/')
        ? new Response(ReadableStream.from(cut(response.body!)), response)
        : response
    }
    const node = async (): Promise<string> => (await machine.ask('/status')).id
    const output = { progress: () => {}, document: () => {} }
    const context = { fetch, node, sign: client.sign, keys: { get: async () => undefined }, output }
    await get(context as unknown as CommandContext, ['home:/large'], directory, { force: true })
    return bytesCount
  }
  const [first, second] = [randomBytes(12 * MIB), randomBytes(12 * MIB)]
  await client.write('home:/large', first)
  await expect(fetchUpTo(10.5 * MIB)).rejects.toMatchObject({ hint: expect.stringContaining('to resume') })
  expect(await fetchUpTo(Infinity)).toBe(2 * MIB)
  expect(readFileSync(join(directory, 'large')).equals(first)).toBe(true)
  expect(readdirSync(directory)).toEqual(['large'])

  rmSync(join(directory, 'large'))
  await expect(fetchUpTo(10.5 * MIB)).rejects.toThrow('cut')
  await client.write('home:/large', second)
  // The first chunk is fetched once more, to confirm that it differs.
  expect(await fetchUpTo(Infinity)).toBe(13 * MIB)
  expect(readdirSync(directory)).toEqual(['large'])
  expect(readFileSync(join(directory, 'large')).equals(second)).toBe(true)

  // The name refers to a different file during the first attempt only.
  await client.write('home:/other', first)
  rmSync(join(directory, 'large'))
  const swap = async (): Promise<void> => {
    for (const [from, to] of [
      ['large', 'aside'],
      ['other', 'large'],
      ['aside', 'other'],
    ])
      await fs('mv', `home:/${from}`, `home:/${to}`)
  }
  await expect(fetchUpTo(10.5 * MIB, swap)).rejects.toThrow('cut')
  await swap()
  await fetchUpTo(Infinity)
  expect(readFileSync(join(directory, 'large')).equals(second)).toBe(true)
})

test('mv -T finishes a move into a directory that exists', async () => {
  await fs('mk', 'half')
  await fs('mkdir', 'home:/q', 'half:/q')
  await fs('touch', 'home:/q/log', 'half:/q/other')
  await fs('mv', '-T', 'home:/q', 'half:/q')
  expect((await machine.run('fs', 'ls', 'half:/q')).stdout).toBe('log\nother\n')
  await expect(fs('stat', 'home:/q')).rejects.toThrow('ENOENT')
})

// Keep this test last, because it adds a second node to the grid.
test('a new volume is closed to another member until its owner runs the command that the refusal names', async () => {
  await fs('mk', 'closed')
  await fs('touch', 'home:/sought', 'closed:/sought')
  await fs('mkdir', 'closed:/d')
  await fs('touch', 'closed:/d/key')
  await fs('chmod', '-R', 'go=', 'closed:/d')
  await fs('snap', 'create', 'closed', 'monday')
  const other = new Machine()
  onTestFinished(() => other.end())
  await other.up('--join', (await machine.json('invite')).ticket)
  await until('access is denied', async () => (await other.run('fs', 'ls', 'closed:/')).stderr.includes('EACCES'))
  expect(await other.run('fs', 'find', 'name == "sought"')).toMatchObject({ status: 0, stdout: 'home:/sought\n' })
  for (const line of ['snap ls closed', 'stat closed:/', 'cat closed:/*', 'undelete --list closed:/'])
    expect((await other.run('fs', ...line.split(' '))).stderr, line).toContain('EACCES')

  // Each command opens one entry: the root, the private directory, and the private file.
  for (const verb of ['acl', 'acl', 'chmod']) {
    const { stderr } = await other.run('fs', 'cat', 'closed:/d/key')
    const [, owner, command = ''] = /ask (.+?) to run `roost fs (.+?)`/.exec(stderr) ?? []
    // Both members have the same name.
    expect(owner).toContain((await machine.json('fs', 'stat', 'closed:/')).owner.slice(0, 14))
    expect(command).toMatch(new RegExp(`^${verb} `))
    await fs(...command.split(' '))
  }
  expect(await other.run('fs', 'cat', 'closed:/d/key', 'closed:/sought')).toMatchObject({ status: 0 })
  expect(await machine.json('fs', 'stat', 'closed:/d/key')).toMatchObject({ mode: 0o640 })
})
