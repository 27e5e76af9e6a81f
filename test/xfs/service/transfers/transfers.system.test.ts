import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { copy, get, move, put } from '../../../../xfs/commands/copy.ts'
import { transfers } from '../../../../xfs/commands/transfers.ts'
import { makeVolume } from '../../../../xfs/commands/volumes.ts'
import { LiveGrid } from '../../../support/live-grid.ts'
import { until } from '../../../support/machine.ts'
import { hasSshd, startSshd, type SshHost } from '../../../support/sshd.ts'

/** Transfers between a real daemon, a web server and, if available, an OpenSSH server. */

const home = mkdtempSync(join(tmpdir(), 'roost-transfers-'))
const large = randomBytes(2 * 1_048_576 + 7)
const path = process.env['PATH']
let grid: LiveGrid
let web: Web
let ssh: SshHost | undefined
beforeAll(async () => {
  web = await Web.start()
  if (hasSshd) {
    ssh = await startSshd()
    process.env['PATH'] = `${ssh.path}:${path}`
  }
  grid = await LiveGrid.start(1, () => {})
  writeFileSync(join(home, 'large'), large)
  mkdirSync(join(home, 'tree/below'), { recursive: true })
  writeFileSync(join(home, 'tree/below/small'), 'small')
  await command((context) => makeVolume(context, 'home', {}))
  await command((context) => makeVolume(context, 'other', {}))
  await command((context) => put(context, [join(home, 'large'), join(home, 'tree')], 'home:/', { recursive: true }))
})
afterAll(async () => {
  process.env['PATH'] = path
  await grid.end()
  web.end()
  ssh?.end()
  rmSync(home, { recursive: true, force: true })
})

const command = (run: (context: CommandContext) => Promise<void>, signal?: AbortSignal): Promise<any> =>
  grid.command(1, run, signal)

const cp = (from: string, to: string, options = {}): Promise<any> =>
  command((context) => copy(context, [from], to, options))

const mv = (from: string, to: string): Promise<any> => command((context) => move(context, [from], to))

async function read(source: string): Promise<Buffer> {
  const file = join(home, 'fetched')
  await command((context) => get(context, [source], file, { force: true }))
  return readFileSync(file)
}

test('a file survives a round trip through every kind of location', async () => {
  const places = [`file://${home}/copy`, 'other:/copy', `${web.url}/copy`, ...(ssh ? [`${ssh.url}${home}/far`] : [])]
  for (const [number, place] of places.entries()) {
    expect(await cp('home:/large', place)).toEqual({ filesCount: 1, bytes: large.length })
    await cp(place, `home:/back-${number}`)
    expect((await read(`home:/back-${number}`)).equals(large)).toBe(true)
  }
  expect(readdirSync(home).filter((name) => name.startsWith('.'))).toEqual([])
})

test('copies directories recursively, also into existing ones', async () => {
  for (const place of [`file://${home}/tree`, 'other:/']) await cp('home:/tree', place, { recursive: true })
  expect((await read('other:/tree/below/small')).toString()).toBe('small')
  expect(readFileSync(join(home, 'tree/tree/below/small'), 'utf8')).toBe('small')
  await expect(cp('home:/tree', 'other:/')).rejects.toMatchObject({ code: 'EISDIR' })
  await expect(cp('home:/tree', `${web.url}/tree`, { recursive: true })).rejects.toMatchObject({ code: 'EISDIR' })
})

test('a move creates the destination and removes the source', async () => {
  await cp('home:/tree', 'home:/moving', { recursive: true })
  const moveThere = async (from: string, to: string): Promise<void> => {
    await mv(from, to)
    await expect(mv(from, to)).rejects.toMatchObject({ code: 'ENOENT' })
  }
  for (const place of ['other:/moving', `file://${home}/moving`, ...(ssh ? [`${ssh.url}${home}/moving`] : [])]) {
    await moveThere('home:/moving', place)
    await moveThere(place, 'home:/moving')
  }
  await moveThere('home:/moving/below/small', `${web.url}/moving`)
  await moveThere(`${web.url}/moving`, 'home:/moved')
  expect(String(await read('home:/moved'))).toBe('small')
})

test("a move keeps the source if the copy fails, and never removes a link's target", async () => {
  await expect(mv('home:/moved', `${web.url}/closed`)).rejects.toMatchObject({ code: 'EACCES' })
  expect(String(await read('home:/moved'))).toBe('small')
  symlinkSync('tree', join(home, 'link'))
  await expect(mv(`file://${home}/link/`, 'other:/link')).rejects.toMatchObject({ code: 'EINVAL' })
  await expect(mv('home:/', 'other:/all')).rejects.toMatchObject({ code: 'EINVAL' })
  await mv(`file://${home}/link`, 'other:/link')
  expect(readdirSync(home)).not.toContain('link')
  expect(readdirSync(join(home, 'tree/below'))).toEqual(['small'])
})

test('skips and reports pipes, and a move leaves them and their directories in place', async () => {
  for (const [number, origin] of ['file://', ...(ssh ? [ssh.url] : [])].entries()) {
    const mixed = join(home, `mixed-${number}`)
    for (const directory of ['plain', 'piped']) {
      mkdirSync(join(mixed, directory), { recursive: true })
      writeFileSync(join(mixed, directory, 'file'), directory)
    }
    const pipe = join(mixed, 'piped/pipe')
    execFileSync('mkfifo', [pipe])
    await expect(cp(origin + pipe, 'home:/pipe')).rejects.toMatchObject({ code: 'EINVAL' })
    await expect(cp('home:/large', origin + pipe)).rejects.toMatchObject({ code: 'EINVAL' })
    await mv(origin + mixed, 'home:/')
    expect(String(await read(`home:/mixed-${number}/piped/file`))).toBe('piped')
    expect(readdirSync(mixed, { recursive: true })).toEqual(['piped', 'piped/pipe'])
    const { transfers: all } = await command((context) => transfers(context, undefined, {}))
    expect(all).toContainEqual(
      expect.objectContaining({ state: 'done', filesCount: 2, passed: { count: 1, firstPath: pipe } }),
    )
  }
})

test('resumes an interrupted download, or restarts it if the server sends no ETag', async () => {
  for (const query of ['', '?untagged']) {
    web.breaksOffAt = 1_000_000
    await cp(`${web.url}/copy${query}`, 'home:/broken')
    expect((await read('home:/broken')).equals(large)).toBe(true)
  }
  expect(web.ranges.slice(-4)).toEqual([undefined, 'bytes=1000000-', undefined, undefined])
  const { transfers: all } = await command((context) => transfers(context, undefined, {}))
  expect(all.slice(-2)).toMatchObject([{ beginningsCount: 1 }, { beginningsCount: 2, bytes: large.length }])
})

test('a cancelled transfer leaves no files behind', async () => {
  web.stallsAt = 1_000_000
  const before = readdirSync(home)
  const started = await cp(`${web.url}/copy`, 'home:/never', { async: true })
  const [{ id }] = started.transfers
  await until('some data has arrived', async () => (await command((context) => transfers(context, id, {}))).bytes > 0)
  expect(await command((context) => transfers(context, id, { cancel: true }))).toMatchObject({ state: 'cancelled' })
  await expect(read('home:/never')).rejects.toMatchObject({ code: 'ENOENT' })
  // Ctrl-C in a waiting command cancels the transfer too.
  const interrupt = new AbortController()
  const waiting = command((context) => copy(context, [`${web.url}/copy`], 'home:/never', {}), interrupt.signal)
  await until('the second transfer has data', async () => {
    const last = (await command((context) => transfers(context, undefined, {}))).transfers.at(-1)
    return last.id !== id && last.bytes > 0
  })
  interrupt.abort()
  await expect(waiting).rejects.toThrow()
  const { transfers: all } = await command((context) => transfers(context, undefined, {}))
  expect(all.at(-1)).toMatchObject({ state: 'cancelled' })
  expect(readdirSync(home)).toEqual(before)
})

test('restarts unfinished transfers after the daemon was killed', async () => {
  const started = await cp(`${web.url}/copy?key=secret`, 'home:/later', { async: true })
  const [{ id }] = started.transfers
  const look = (): Promise<any> => command((context) => transfers(context, id, {}))
  await until('some data has arrived', async () => (await look()).bytes > 0)
  await grid.kill(1)
  web.stallsAt = undefined
  await grid.restart(1)
  await until('it is done', async () => (await look()).state === 'done', 60_000)
  expect(await look()).toMatchObject({ beginningsCount: 2, again: 'the daemon was restarted', bytes: large.length })
  expect((await read('home:/later')).equals(large)).toBe(true)
  expect(JSON.stringify(await look())).not.toContain('secret')
})

test('reports each kind of failure with its error code', async () => {
  await expect(cp(`${web.url}/absent`, 'home:/x')).rejects.toMatchObject({ code: 'ENOENT' })
  await expect(cp('home:/absent', `file://${home}/x`)).rejects.toMatchObject({ code: 'ENOENT' })
  await expect(cp('home:/large', `file://${home}/absent/x`)).rejects.toMatchObject({ code: 'ENOENT' })
  await expect(cp('home:/large', `${web.url}/closed`)).rejects.toMatchObject({ code: 'EACCES' })
  await expect(cp('http://127.0.0.1:1/x', 'home:/x')).rejects.toMatchObject({ code: 'HOST_UNREACHABLE' })
  await expect(cp('gopher://host/x', 'home:/x')).rejects.toMatchObject({ code: 'USAGE' })
  await expect(cp(`file://${home}/x`, `file://${home}/y`)).rejects.toMatchObject({ code: 'USAGE' })
  await expect(command((context) => transfers(context, 'zz', {}))).rejects.toMatchObject({ code: 'TRANSFER_NOT_FOUND' })
})

/** A web server that stores uploads and can be made to misbehave. */
class Web {
  readonly ranges: (string | undefined)[] = []
  readonly #files = new Map<string, Buffer>()
  readonly #server: Server
  /** Drops the next download at this offset. */
  breaksOffAt: number | undefined
  /** Stalls downloads at this offset. */
  stallsAt: number | undefined

  static async start(): Promise<Web> {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    return new Web(server)
  }

  private constructor(server: Server) {
    this.#server = server
    server.on('request', (request: IncomingMessage, response: ServerResponse) => void this.#answer(request, response))
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  end(): void {
    this.#server.closeAllConnections()
    this.#server.close()
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const name = request.url!.replace(/\?.*/, '')
    if (name === '/closed') return void response.writeHead(403).end()
    if (request.method === 'PUT') {
      this.#files.set(name, await buffer(request))
      response.writeHead(201).end()
      return
    }
    const file = this.#files.get(name)
    if (!file) return void response.writeHead(404).end()
    if (request.method === 'DELETE') return void response.writeHead(this.#files.delete(name) ? 204 : 404).end()
    const { range } = request.headers
    this.ranges.push(range)
    const from = Number(/\d+/.exec(range ?? '')?.[0] ?? 0)
    const rest = { 'content-range': `bytes ${from}-${file.length - 1}/${file.length}` }
    const tag = !request.url!.endsWith('?untagged') && { etag: '"1"' }
    response.writeHead(range ? 206 : 200, { 'content-length': file.length - from, ...tag, ...(range && rest) })
    if (this.stallsAt !== undefined) return void response.write(file.subarray(from, this.stallsAt))
    const breaksOffAt = this.breaksOffAt
    this.breaksOffAt = undefined
    if (breaksOffAt === undefined) response.end(file.subarray(from))
    else response.write(file.subarray(from, breaksOffAt), () => response.destroy())
  }
}
