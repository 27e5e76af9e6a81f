import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { ENTRY } from '../../support/entry.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { sendS3, type S3Credentials } from '../../support/s3.ts'

/** One way to reach the files of a volume. A call that resolves has been acknowledged. */
export interface Client {
  readonly name: string
  read(path: string): Promise<Buffer>
  replace(path: string, bytes: Buffer): Promise<unknown>
  append?(path: string, bytes: Buffer): Promise<unknown>
  overwrite?(path: string, offset: number, bytes: Buffer): Promise<unknown>
}

/** Three daemons. Daemons 1 and 2 have the mounts `m1` and `m2`, and daemon 3 serves the CLI, S3 and HTTP. */
export class ModelGrid {
  readonly live: LiveGrid
  readonly #home: string
  readonly #pids = new Map<number, number>()
  #key!: S3Credentials
  #lastName = 0

  private constructor(live: LiveGrid) {
    this.live = live
    this.#home = join(live.dir, '../home')
    mkdirSync(join(this.#home, '.config/roost'), { recursive: true })
    writeFileSync(join(this.#home, '.config/roost/config.yaml'), `user: ${live.dir}/user`)
  }

  static async start(): Promise<ModelGrid> {
    return new ModelGrid(await LiveGrid.start(3, () => {}, { members: 1 }))
  }

  async serveS3(): Promise<void> {
    this.#key = JSON.parse(String(await this.sh('fs s3 serve --port 0 >&2; fs s3 key --json')))
  }

  /** Starts a script, in which `fs` is `roost fs` on daemon $N. This process stays out of the mounts, which may hang. */
  spawn(script: string) {
    const fs = `fs() { "${process.execPath}" "${ENTRY}" --data "${this.live.dir}/\${N:-3}" fs "$@"; }`
    const env = { PATH: process.env['PATH'], HOME: this.#home }
    const child = spawn('bash', ['-ec', `${fs}\n${script}`], { cwd: this.#home, env })
    child.stdin.on('error', () => {})
    const output = Promise.all([buffer(child.stdout), text(child.stderr), once(child, 'close')]).then(
      ([stdout, stderr, [status]]) => (status === 0 ? stdout : Promise.reject(new Error(`${script}: ${stderr}`))),
    )
    return { child, output }
  }

  sh(script: string, input?: Buffer): Promise<Buffer> {
    const { child, output } = this.spawn(script)
    child.stdin.end(input)
    return output
  }

  /** Starts the mounts that are not running. */
  async mountMissing(volume: string): Promise<void> {
    for (const number of [1, 2].filter((one) => !this.#pids.has(one))) {
      const output = await this.sh(`N=${number} fs mount ${volume} m${number} --timeout 2min --json`)
      this.#pids.set(number, JSON.parse(String(output)).pid)
    }
  }

  killMount(number: number): void {
    process.kill(this.#pids.get(number)!, 'SIGKILL')
    this.#pids.delete(number)
  }

  endMounts(): void {
    for (const number of this.#pids.keys()) this.killMount(number)
    for (const name of ['m1', 'm2']) spawnSync('fusermount3', ['-uz', join(this.#home, name)])
  }

  /** Changes a byte wherever a daemon's store has this text, at most once in 64 KiB. Returns the number of changes. */
  corrupt(number: number, marker: string): number {
    let count = 0
    const store = join(this.live.dir, String(number), 'plugins/xfs/store')
    for (const entry of readdirSync(store, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue
      try {
        count += corruptFile(join(entry.parentPath, entry.name), marker)
      } catch (error) {
        // The store has just moved or deleted it.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      }
    }
    return count
  }

  clientsOf(volume: string): Client[] {
    return [this.#mounted('m1'), this.#mounted('m2'), this.#cli(volume), this.#s3(volume), this.#http(volume)]
  }

  /** Returns a mount as a client that overwrites through a shared mapping, whose page stays dirty for a while. */
  mappingOf(number: number): Client {
    const overwrite = (path: string, offset: number, bytes: Buffer): Promise<Buffer> => {
      const map = `pages = mmap.mmap(os.open("m${number}/${path}", os.O_RDWR), 0); pages.seek(${offset})`
      return this.sh(
        `python3 -c 'import mmap, os, time; ${map}; pages.write(os.read(0, 4096)); time.sleep(0.3); pages.flush()'`,
        bytes,
      )
    }
    return { ...this.#mounted(`m${number}`), overwrite }
  }

  #mounted(name: string): Client {
    const dd = (path: string, { length }: Buffer): string =>
      `dd of=${name}/${path} bs=${length} iflag=fullblock status=none conv=notrunc`
    return {
      name,
      read: (path) => this.sh(`cat ${name}/${path}`),
      replace: (path, bytes) => {
        const temporary = `new-${++this.#lastName}`
        return this.sh(`${dd(temporary, bytes)}; mv -T ${name}/${temporary} ${name}/${path}`, bytes)
      },
      append: (path, bytes) => this.sh(`${dd(path, bytes)} oflag=append`, bytes),
      overwrite: (path, offset, bytes) => this.sh(`${dd(path, bytes)} oflag=seek_bytes seek=${offset}`, bytes),
    }
  }

  #cli(volume: string): Client {
    return {
      name: 'cli',
      read: (path) => this.sh(`fs cat ${volume}:/${path}`),
      replace: (path, bytes) => this.sh(`fs put - ${volume}:/${path}`, bytes),
      append: (path, bytes) => this.sh(`fs put --append - ${volume}:/${path}`, bytes),
    }
  }

  #s3(volume: string): Client {
    const send = async (method: string, path: string, body?: Buffer): Promise<Buffer> => {
      const response = await sendS3(this.#key, { method, path: `/${volume}/${path}`, ...(body && { body }) })
      if (response.statusCode !== 200) throw new Error(await text(response))
      return buffer(response)
    }
    return { name: 's3', read: (path) => send('GET', path), replace: (path, bytes) => send('PUT', path, bytes) }
  }

  #http(volume: string): Client {
    const send = async (method: string, path: string, body?: Buffer, headers = {}): Promise<Buffer> => {
      const init = { method, headers, ...(body && { body: new Uint8Array(body) }) }
      return Buffer.from(await (await this.live.fetchOf(3)(`http://roost/xfs/files/${volume}/${path}`, init)).bytes())
    }
    return {
      name: 'http',
      read: (path) => send('GET', path),
      replace: (path, bytes) => send('PUT', path, bytes),
      append: (path, bytes) => send('POST', path, bytes),
      overwrite: (path, offset, bytes) =>
        send('PATCH', path, bytes, { 'content-range': `bytes ${offset}-${offset + bytes.length - 1}/*` }),
    }
  }
}

function corruptFile(path: string, marker: string): number {
  const fd = openSync(path, 'r+')
  const bytes = readFileSync(fd)
  let count = 0
  for (let at = bytes.indexOf(marker); at >= 0; at = bytes.indexOf(marker, at + 65_536)) count += writeSync(fd, '!', at)
  closeSync(fd)
  return count
}
