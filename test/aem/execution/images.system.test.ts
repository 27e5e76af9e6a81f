import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { Images } from '../../../aem/execution/images/index.ts'
import { findIsolation } from '../../../aem/execution/isolation/index.ts'
import { orderFor, temporaryDirectory } from './fixture.ts'
import { isolators } from './isolators.ts'
import { makeLayout, sha256, tarOf, writeTree } from './layout.ts'

const trial = mkdtempSync(join(tmpdir(), 'roost-images-'))
const { isolator } = await findIsolation(trial)
rmSync(trial, { recursive: true })
if (!isolator) console.warn('units cannot be isolated here: images are not tested')

const SMALL = { bytesMax: 4 * 1024 ** 2, keptBytesMax: 4 * 1024 ** 2, recentMs: 0 }

interface Opened {
  readonly images: Images
  readonly place: string
  /** The node's image directory. */
  readonly offered: string
  readonly kept: () => string[]
  readonly rootOf: (name: string, seen?: readonly string[]) => Promise<string>
}

async function open(options: Partial<typeof SMALL> = {}, using = isolator!): Promise<Opened> {
  const place = temporaryDirectory()
  const [root, offered] = [join(place, 'images'), join(place, 'offered')]
  mkdirSync(offered)
  const images = await Images.open({ root, offered, isolator: using }, { ...SMALL, ...options })
  const rootOf = async (container: string, seen: readonly string[] = []): Promise<string> =>
    (await images.of(orderFor('true', { container }), { sandbox: place, seen: () => new Set(seen) })).root
  return { images, place, offered, kept: () => readdirSync(root), rootOf }
}

function longTar(): Buffer {
  const place = mkdtempSync(join(tmpdir(), 'roost-images-'))
  const tar = tarOf(writeTree(place, { file: 'x'.repeat(SMALL.bytesMax) }))
  rmSync(place, { recursive: true })
  return tar
}

describe.runIf(isolator)('an image', () => {
  test.each([
    ['.tar', (tar: Buffer) => tar],
    ['.tar.gz', gzipSync],
    ['.tar.zst', zstdCompressSync],
    ['.tgz', gzipSync],
  ])('can be a root file system archive: %s', async (suffix, packed) => {
    const { place, offered, images, rootOf } = await open()
    const tree = writeTree(join(place, 'tree'), { 'bin/run': 'x', 'secret/key': 'y' })
    chmodSync(join(tree, 'secret'), 0o500)
    writeFileSync(join(offered, `mine${suffix}`), packed(tarOf(tree)))
    chmodSync(join(tree, 'secret'), 0o700)
    expect(images.names).toEqual(['mine'])
    const root = await rootOf('mine')
    expect(readFileSync(join(root, 'bin/run'), 'utf8')).toBe('x')
    expect(readFileSync(join(root, 'secret/key'), 'utf8')).toBe('y')
  })

  test('is used in place if it is a directory or an OCI bundle', async () => {
    const { offered, images, rootOf } = await open()
    writeTree(join(offered, 'plain'), { 'bin/run': 'x' })
    const config = JSON.stringify({ process: { env: ['PATH=/tools', 'ROOST_JOB=none', 'no variable'] } })
    writeTree(join(offered, 'bundle'), { 'rootfs/bin/run': 'x', 'config.json': config })
    expect(await rootOf('plain')).toBe(join(offered, 'plain'))
    const order = orderFor('true', { container: 'bundle' })
    expect(await images.of(order, { sandbox: offered, seen: () => new Set() })).toEqual({
      root: join(offered, 'bundle/rootfs'),
      env: { PATH: '/tools' },
    })
  })

  test('can be an archived bundle with a custom root path', async () => {
    const { place, offered, rootOf } = await open()
    const config = JSON.stringify({ root: { path: 'tree' } })
    const bundle = writeTree(join(place, 'bundle'), { 'tree/bin/run': 'x', 'config.json': config })
    writeFileSync(join(offered, 'bundle.tar'), tarOf(bundle))
    expect(readdirSync(await rootOf('bundle'))).toEqual(['bin'])
  })

  test("cannot poison the cache with another image's manifest or hash", async () => {
    const { place, offered, images, rootOf } = await open()
    const [real, planted] = ['real', 'planted'].map((text) => writeTree(join(place, text), { run: text }))
    cpSync(makeLayout(join(offered, 'layered'), [real!]), join(place, 'own'), { recursive: true })
    writeFileSync(join(place, 'own/blobs/sha256', sha256(gzipSync(tarOf(real!)))), tarOf(planted!))
    writeFileSync(join(offered, 'whole.tar'), tarOf(real!))
    writeFileSync(join(place, 'own.tar'), tarOf(planted!))
    const unpackOwn = async (name: string): Promise<void> => {
      const inputs = [{ name, bytes: 1, sha256: sha256(tarOf(real!)) }]
      await images.of(orderFor('true', { container: name, inputs }), { sandbox: place, seen: () => new Set() })
    }
    await expect(unpackOwn('own')).rejects.toThrow('diff_ids')
    await unpackOwn('own.tar')
    for (const name of ['layered', 'whole']) expect(readFileSync(join(await rootOf(name), 'run'), 'utf8')).toBe('real')
  })

  test('is rejected if it or one of its layers is a pipe', async () => {
    const { place, offered, rootOf } = await open()
    const tree = writeTree(join(place, 'tree'), { run: 'x' })
    const layer = join(makeLayout(join(offered, 'layered'), [tree]), 'blobs/sha256', sha256(gzipSync(tarOf(tree))))
    rmSync(layer)
    execFileSync('mkfifo', [layer, join(offered, 'pipe.tar')])
    for (const name of ['layered', 'pipe']) await expect(rootOf(name)).rejects.toMatchObject({ code: 'UNIT_FAILED' })
  })

  test('can be an OCI layout whose layers delete, replace and add files', async () => {
    const { place, offered, images } = await open()
    const lower = { 'a/hidden': '', 'a/kept': 'low', 'b/gone': '', 'c/deep/gone': '', 'was-tree/x': '', 'was-file': '' }
    const upper = { 'a/.wh.hidden': '', 'a/new': 'high', 'b/.wh..wh..opq': '', 'b/new': 'high', '.wh.c': '' }
    const layers = [
      writeTree(join(place, 'lower'), lower),
      writeTree(join(place, 'upper'), { ...upper, 'was-tree': 'now a file', 'was-file/x': '' }),
    ]
    makeLayout(join(offered, 'layered'), layers, { env: ['LANG=de'] })
    const order = orderFor('true', { container: 'layered' })
    const { root, env } = await images.of(order, { sandbox: place, seen: () => new Set() })
    const found = readdirSync(root, { recursive: true }).map(String).toSorted()
    expect(found.filter((path) => !path.startsWith('etc'))).toEqual(
      ['a', 'a/kept', 'a/new', 'b', 'b/new', 'was-file', 'was-file/x', 'was-tree'].toSorted(),
    )
    expect(env).toEqual({ LANG: 'de' })
  })

  test('keeps all files of a layer with several zstd frames, and is rejected if frames are missing', async () => {
    const { place, offered, rootOf } = await open()
    const tree = writeTree(join(place, 'tree'), { a: 'one', b: 'two', c: 'three' })
    const skippable = Buffer.from('502a4d1800000000', 'hex')
    // Cut between two members, where tar does not notice that the rest is missing.
    const head = (tar: Buffer): Buffer => zstdCompressSync(tar.subarray(0, 1_536))
    const compress = (tar: Buffer): Buffer =>
      Buffer.concat([skippable, head(tar), zstdCompressSync(tar.subarray(1_536))])
    makeLayout(join(offered, 'whole'), [tree], { compress })
    makeLayout(join(offered, 'cut'), [tree], { compress: head })
    makeLayout(join(offered, 'torn'), [tree], { compress: (tar) => compress(tar).subarray(0, -5) })
    expect(readdirSync(await rootOf('whole'))).toEqual(['a', 'b', 'c', 'etc'])
    await expect(rootOf('cut')).rejects.toThrow('layer 1 does not match its checksum')
    await expect(rootOf('torn')).rejects.toThrow('unexpected end of zstd data')
  })

  test.each(isolators)('can have read-only directories that later layers change, with $name', async (using) => {
    const { place, offered, rootOf } = await open({}, using.isolator)
    const layers = [
      writeTree(join(place, 'lower'), { 'usr/bin/kept': '', 'usr/bin/gone': '', 'usr/bin/é%s\n': '' }),
      writeTree(join(place, 'upper'), { 'usr/bin/new\nusr': '', 'usr/bin/.wh.gone': '', 'usr/bin/.wh.é%s\n': '' }),
    ]
    const directories = layers.flatMap((layer) => [layer, join(layer, 'usr/bin')])
    for (const directory of directories) chmodSync(directory, 0o555)
    makeLayout(join(offered, 'ubi'), layers)
    for (const directory of directories) chmodSync(directory, 0o755)
    expect(readdirSync(join(await rootOf('ubi'), 'usr/bin'))).toEqual(['kept', 'new\nusr'])
    chmodSync(place, 0o777)
    const script = [join(import.meta.dirname, 'unpack-as-user.ts'), using.name, 'ubi']
    const asUser = execFileSync(process.execPath, script, { cwd: place, encoding: 'utf8' })
    expect(readdirSync(join(asUser, 'usr/bin'))).toEqual(['kept', 'new\nusr'])
  })

  test('uses the baseline variant if its index lists several', async () => {
    const { place, offered, rootOf } = await open()
    const index = join(offered, 'multi/index.json')
    const manifests = ['v2', undefined, 'v3'].map((variant) => {
      makeLayout(join(offered, 'multi'), [writeTree(join(place, 'tree'), { level: variant ?? 'baseline' })])
      const [manifest] = JSON.parse(readFileSync(index, 'utf8')).manifests
      return { ...manifest, platform: { ...manifest.platform, variant } }
    })
    writeFileSync(index, JSON.stringify({ manifests }))
    expect(readFileSync(join(await rootOf('multi'), 'level'), 'utf8')).toBe('baseline')
  })

  test('can be the output of `docker save` or `podman save`', async () => {
    const { place, offered, rootOf } = await open()
    const layer = tarOf(writeTree(join(place, 'layer'), { 'bin/run': 'x' }))
    const manifest = [{ Config: 'config.json', RepoTags: null, Layers: ['one/layer.tar'] }]
    const docker = writeTree(join(place, 'docker'), { 'manifest.json': JSON.stringify(manifest), 'config.json': '{}' })
    mkdirSync(join(docker, 'one'))
    writeFileSync(join(docker, 'one/layer.tar'), layer)
    writeFileSync(join(offered, 'docker.tar'), tarOf(docker))
    writeFileSync(join(offered, 'oci.tar'), tarOf(makeLayout(join(place, 'oci'), [join(place, 'layer')])))
    for (const name of ['docker', 'oci']) expect(existsSync(join(await rootOf(name), 'bin/run'))).toBe(true)
  })

  test('cannot write outside its root while unpacking', async () => {
    const { place, offered, rootOf } = await open()
    const target = join(place, 'target')
    mkdirSync(target, { mode: 0o777 })
    chmodSync(target, 0o777)
    const [tree, inner] = [join(place, 'tree'), join(place, 'inner')]
    writeTree(tree, { 'bin/run': 'x', 'by-dots': 'x' })
    symlinkSync(target, join(tree, 'way'))
    writeTree(inner, { 'way/by-link': 'x' })
    const file = join(offered, 'evil.tar')
    const tar = (...words: string[]): Buffer => execFileSync('tar', ['--file', file, '--absolute-names', ...words])
    tar('--create', '--directory', tree, 'bin', 'way')
    tar('--append', '--directory', inner, 'way/by-link')
    tar(
      '--append',
      '--directory',
      tree,
      `--transform=s|by-dots|${'../'.repeat(12)}${target.slice(1)}/by-dots|`,
      'by-dots',
    )
    tar('--append', '--directory', tree, `--transform=s|by-dots|${target}/by-path|`, 'by-dots')
    await rootOf('evil').catch(() => undefined)
    expect(readdirSync(target)).toEqual([])
  })

  test('cannot read host files through a linked layer', async () => {
    const { place, offered, rootOf } = await open()
    writeFileSync(join(place, 'backup.tar'), tarOf(writeTree(join(place, 'private'), { key: 'secret' })))
    const manifest = [{ Config: 'config.json', Layers: ['layer.tar'] }]
    const docker = writeTree(join(place, 'docker'), { 'manifest.json': JSON.stringify(manifest), 'config.json': '{}' })
    symlinkSync(join(place, 'backup.tar'), join(docker, 'layer.tar'))
    writeFileSync(join(offered, 'evil.tar'), tarOf(docker))
    await expect(rootOf('evil')).rejects.toMatchObject({
      code: 'UNIT_FAILED',
      message: expect.stringContaining('layer.tar'),
    })
  })

  test.each([
    ['not an archive', Buffer.from('no archive at all'), /tar/],
    ['xz', Buffer.from('fd377a585a0000', 'hex'), /use gzip or zstd/],
    ['SIF', Buffer.from('#!/usr/bin/env run-singularity\n\0SIF_MAGIC'), /apptainer exec/],
    ['truncated', gzipSync(Buffer.alloc(100_000, 'x')).subarray(0, 60), /export the image again/],
    ['too large', gzipSync(longTar()), /more than 4194304 bytes/],
  ])('that is %s fails with a clear message and leaves nothing behind', async (_, bytes, message) => {
    const { offered, rootOf, kept } = await open()
    writeFileSync(join(offered, 'bad.tar'), bytes)
    await expect(rootOf('bad')).rejects.toMatchObject({
      code: 'UNIT_FAILED',
      message: expect.stringMatching(new RegExp(`^image bad cannot be used: .*${message.source}`)),
    })
    expect(kept()).toEqual([])
  })

  test('for another architecture fails with a clear message', async () => {
    const { place, offered, rootOf } = await open()
    makeLayout(join(offered, 'far'), [writeTree(join(place, 'tree'), { a: '' })], { architecture: 's390x' })
    await expect(rootOf('far')).rejects.toMatchObject({
      message: expect.stringMatching(/no manifest for this platform, linux\//),
    })
  })

  test('is unpacked once for all jobs and evicted when the cache is full', async () => {
    const { images, place, kept, rootOf, offered } = await open()
    const archive = (name: string, text: string): Buffer => tarOf(writeTree(join(place, name), { file: text }))
    const large = archive('large', 'x'.repeat(3 * 1024 ** 2))
    writeFileSync(join(place, 'mine.tar'), large)
    writeFileSync(join(offered, 'theirs.tar'), large)
    const inputs = [{ name: 'mine.tar', bytes: large.length, sha256: sha256(large) }]
    const order = orderFor('true', { container: 'mine.tar', inputs })
    const own = images.of(order, { sandbox: place, seen: () => new Set() })
    const roots = await Promise.all([own.then(({ root }) => root), rootOf('theirs'), rootOf('theirs')])
    expect(new Set(roots).size).toBe(1)
    expect(kept()).toHaveLength(1)
    const other = (name: string): void =>
      writeFileSync(join(offered, `${name}.tar`), archive(name, name.repeat(1024 ** 2)))
    other('abc')
    await rootOf('abc', [roots[0]!])
    expect(kept()).toHaveLength(2)
    other('def')
    const last = await rootOf('def')
    expect(kept()).toEqual([last.split('/').at(-2)])
  })
})
