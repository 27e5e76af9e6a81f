import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'

/** Returns a tar archive of a directory. */
export function tarOf(directory: string): Buffer {
  return execFileSync('tar', ['--create', '--file=-', '--directory', directory, '.'], { maxBuffer: 2 ** 28 })
}

/** Writes files, given by path and content, and returns the directory. */
export function writeTree(directory: string, files: Readonly<Record<string, string>>): string {
  mkdirSync(directory, { recursive: true })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(directory, dirname(path)), { recursive: true })
    writeFileSync(join(directory, path), text)
  }
  return directory
}

export interface LayoutOptions {
  readonly env?: readonly string[]
  readonly workdir?: string
  readonly architecture?: string
  /** Default: gzip. */
  readonly compress?: (tar: Buffer) => Buffer
}

/** Writes an OCI image layout (specification 1.1) with these directories as layers, lowest first. */
export function makeLayout(directory: string, layers: readonly string[], options: LayoutOptions = {}): string {
  const { env = [], compress = gzipSync, architecture = process.arch === 'x64' ? 'amd64' : process.arch } = options
  mkdirSync(join(directory, 'blobs/sha256'), { recursive: true })
  const put = (kind: string, bytes: Buffer): Descriptor => {
    const hash = sha256(bytes)
    writeFileSync(join(directory, 'blobs/sha256', hash), bytes)
    return { mediaType: `application/vnd.oci.image.${kind}`, digest: `sha256:${hash}`, size: bytes.length }
  }
  const tars = layers.map(tarOf)
  const platform = { os: 'linux', architecture }
  const rootfs = { type: 'layers', diff_ids: tars.map((tar) => `sha256:${sha256(tar)}`) }
  const manifest = {
    schemaVersion: 2,
    config: put('config.v1+json', json({ ...platform, config: { Env: env, WorkingDir: options.workdir }, rootfs })),
    layers: tars.map((tar) => put('layer.v1.tar+gzip', compress(tar))),
  }
  const manifests = [{ ...put('manifest.v1+json', json(manifest)), platform }]
  writeFileSync(join(directory, 'index.json'), json({ schemaVersion: 2, manifests }))
  writeFileSync(join(directory, 'oci-layout'), json({ imageLayoutVersion: '1.0.0' }))
  return directory
}

interface Descriptor {
  readonly mediaType: string
  readonly digest: string
  readonly size: number
}

function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value))
}

export function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}
