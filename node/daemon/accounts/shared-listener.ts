import { chmodSync, existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import type { Server } from 'node:http'
import { join } from 'node:path'
import type { Log } from '../../../overlay/contract/index.ts'
import { HELLO_CONTEXT, Mutex, RoostError, toBase64url, type Runtime } from '../../../overlay/index.ts'
import type { DaemonAudit } from '../../audit/index.ts'
import {
  ownSharedDirectory,
  sharedSocketName,
  stampSocket,
  writeFileAtomic,
  type DataDirectory,
} from '../../data/index.ts'
import {
  closeServer,
  GUEST_CONNECTIONS_COUNT_MAX,
  guestListener,
  listenOnSocket,
  type SharingReport,
  type Surface,
} from '../../api/index.ts'
import type { Vo } from '../../vo/index.ts'
import type { Intake } from '../intake.ts'
import type { Enrolment } from './enrolment.ts'

/** Exists while the daemon is shared. It is deleted with the credentials. */
const MARKER = 'vo/shared'
/**
 * The most connections to the socket: those of members, and as many again that have yet to be admitted or refused.
 * Further ones are closed at once; the owner's socket is unaffected.
 */
const CONNECTIONS_COUNT_MAX = 2 * GUEST_CONNECTIONS_COUNT_MAX

interface Dependencies {
  readonly data: DataDirectory
  readonly vo: Vo
  readonly audit: Pick<DaemonAudit, 'refused'>
  readonly runtime: Pick<Runtime, 'self' | 'crypto'>
  readonly nodeName: string
  readonly version: string
  readonly enrolment: Enrolment
  readonly intake: Intake
  readonly log: Log
}

/** Returns whether the owner has opened the daemon to other Unix users. */
export function admitsGuests(data: DataDirectory): boolean {
  return existsSync(data.file(MARKER))
}

/** The socket on which other Unix users reach the daemon, if its owner allows that. */
export class SharedListener {
  readonly #parts: Dependencies
  readonly #mutex = new Mutex()
  readonly #surface = Promise.withResolvers<Surface>()
  #open: { readonly server: Server; readonly path: string } | undefined

  constructor(parts: Dependencies) {
    this.#parts = parts
  }

  /** Opens the socket if it was open before a restart. A failure does not keep the owner's daemon from starting. */
  async start(surface: Surface): Promise<void> {
    this.#surface.resolve(surface)
    const { data, log } = this.#parts
    if (admitsGuests(data))
      await this.#mutex
        .run(() => this.#listen())
        .catch((error: unknown) => log.error({ error }, 'failed to open the socket for other users'))
  }

  /** Saves and applies the setting, if one is given, and reports the state. */
  share(isShared?: boolean): Promise<SharingReport> {
    const marker = this.#parts.data.file(MARKER)
    return this.#mutex.run(async () => {
      if (isShared) {
        await this.#listen()
        await writeFileAtomic(marker, '')
      } else if (isShared === false) {
        await rm(marker, { force: true })
        await this.close()
      }
      return this.#open ? { isShared: true, socket: this.#open.path } : { isShared: false }
    })
  }

  async close(): Promise<void> {
    const open = this.#open
    this.#open = undefined
    if (open) await closeServer(open.server)
  }

  async #listen(): Promise<void> {
    const { vo, runtime, nodeName, version, enrolment, intake, log } = this.#parts
    const { self, crypto } = runtime
    // A cleaner of temporary files may have removed the socket.
    if (this.#open && existsSync(this.#open.path)) return
    await this.close()
    const path = join(directory(), sharedSocketName(self))
    const proof = toBase64url(crypto.sign(HELLO_CONTEXT, [process.getuid?.(), path]))
    const hello = { node: self, nodeName, version, grid: { name: vo.name, fingerprint: vo.fingerprint }, proof }
    const listener = guestListener(await this.#surface.promise, {
      self,
      trust: vo.trust,
      hello,
      onRefused: (error) => this.#parts.audit.refused('vo.login.guest', self, error),
      enrol: (request) => enrolment.forGuest(request),
      log,
    })
    const server = await listenOnSocket(path, intake.guard(listener), { allowSlowUploads: true })
    server.maxConnections = CONNECTIONS_COUNT_MAX
    this.#open = { server, path }
    chmodSync(path, 0o666)
    stampSocket(server, version)
  }
}

function directory(): string {
  try {
    return ownSharedDirectory(process.env)
  } catch (cause) {
    throw new RoostError(
      'DIRECTORY_UNWRITABLE',
      `cannot create a socket for other users: ${(cause as Error).message}`,
      {
        cause,
        hint: 'set ROOST_SHARED_DIR, for the daemon and its guests, to a directory that the daemon can write to',
      },
    )
  }
}
