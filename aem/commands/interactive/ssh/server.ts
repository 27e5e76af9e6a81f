// Translates SSH channels (RFC 4254) into sessions in a unit. The server runs on the user's machine, so a job needs no
// sshd, account, key or open port, and works the same way if it is isolated or in a container.
// The ssh2 package ignores `eow@openssh.com`, so that `ssh HOST yes | head` would never end, and it runs node-gyp when
// it is installed.
import { asRoostError } from '../../../../overlay/index.ts'
import type { TerminalSize } from '../../../protocol/index.ts'
import { connect, Session, SESSIONS_COUNT_MAX, type SessionRequest, type Target } from '../session.ts'
import { Channel } from './channel.ts'
import type { Transport } from './transport.ts'
import { MESSAGE, protocolError, type Message } from './wire.ts'

const OPEN_FAILURE = { connectFailed: 2, unknownType: 3, resourceShortage: 4 } as const
/** The status with which ssh reports its own failures. */
const SSH_FAILED = 255

/** Changes to the directory `$0`, then runs bash if it is installed, otherwise sh. */
const LOGIN =
  'cd "${ROOST_FOLDER:-.}/$0" || exit; SHELL=$(command -v bash || echo /bin/sh); export SHELL; exec "$SHELL" "$@"'

/** Returns the command that starts a shell in the job's working directory, to run `script` if it is given. */
export function loginCommand(workdir: string, script?: string): readonly string[] {
  return ['/bin/sh', '-c', LOGIN, workdir, ...(script === undefined ? [] : ['-c', script])]
}

export class SshServer {
  readonly #transport: Transport
  readonly #target: Target
  readonly #workdir: string
  readonly #channels = new Map<number, Channel>()
  #nextId = 0

  constructor(transport: Transport, target: Target, workdir: string) {
    this.#transport = transport
    this.#target = target
    this.#workdir = workdir
  }

  receive(message: Message): void {
    switch (message.type) {
      case MESSAGE.serviceRequest:
        return this.#transport.send(MESSAGE.serviceAccept, message.text())
      case MESSAGE.authRequest:
        // The client started this process with the user's key, and the unit's node checks every session's signature.
        return this.#transport.send(MESSAGE.authSuccess)
      case MESSAGE.globalRequest:
        message.text()
        return message.boolean() ? this.#transport.send(MESSAGE.requestFailure) : undefined
      case MESSAGE.open:
        return this.#open(message)
    }
    if (message.type < MESSAGE.windowAdjust || message.type > MESSAGE.failure)
      throw protocolError(`a message of unknown type ${message.type}`)
    const id = message.uint32()
    this.#channels.get(id)?.receive(message)
    if (message.type === MESSAGE.close) this.#channels.delete(id)
  }

  #open(message: Message): void {
    const type = message.text()
    const channel = new Channel(this.#transport, message)
    const id = this.#nextId++
    const target = { ...this.#target, signal: AbortSignal.any([this.#target.signal, channel.signal]) }
    const refuse = (code: number, reason: string): void => {
      this.#channels.delete(id)
      channel.send(MESSAGE.openFailure, code, reason, '')
    }
    const forward = (...address: string[]): void =>
      void connect(target, address).then(
        async (connection) => {
          channel.confirm(id)
          channel.input.pipe(connection.input)
          await connection.read(channel.write).catch(() => undefined)
          channel.close()
        },
        (thrown: unknown) => refuse(OPEN_FAILURE.connectFailed, asRoostError(thrown).message),
      )
    if (this.#channels.size >= SESSIONS_COUNT_MAX)
      return refuse(OPEN_FAILURE.resourceShortage, `at most ${SESSIONS_COUNT_MAX} channels can be open at once`)
    this.#channels.set(id, channel)
    if (type === 'direct-tcpip') return forward(message.text(), String(message.uint32()))
    if (type === 'direct-streamlocal@openssh.com') return forward(message.text())
    if (type !== 'session') return refuse(OPEN_FAILURE.unknownType, `${type} is not supported`)
    serveSession(channel, target, this.#workdir)
    channel.confirm(id)
  }
}

/** Handles the requests of a session channel, which runs one shell, command or subsystem. */
function serveSession(channel: Channel, target: Target, workdir: string): void {
  let terminal: SessionRequest['terminal']
  let session: Promise<Session> | undefined
  const start = (request: SessionRequest): boolean => {
    if (session) return false
    session = Session.open(target, { ...request, ...(terminal && { terminal }) })
    void relay(channel, session)
    return true
  }
  channel.onRequest = (type, message) => {
    switch (type) {
      case 'pty-req':
        terminal = { type: message.text() || 'dumb', ...readSize(message) }
        return true
      case 'window-change':
        session?.then((open) => open.resize(readSize(message))).catch(() => undefined)
        return true
      case 'shell':
        return start({ command: loginCommand(workdir) })
      case 'exec':
        return start({ command: loginCommand(workdir, message.text()) })
      case 'subsystem':
        return message.text() === 'sftp' && start({ service: 'sftp' })
      // The client can no longer write its output, as in `ssh HOST yes | head`.
      case 'eow@openssh.com':
        channel.close()
        return true
      default:
        return false
    }
  }
}

async function relay(channel: Channel, opening: Promise<Session>): Promise<void> {
  let status = SSH_FAILED
  try {
    const session = await opening
    channel.input.pipe(session.input)
    status = await session.read(channel.write)
  } catch (thrown) {
    await channel.write('stderr', Buffer.from(`roost: ${asRoostError(thrown).message}\r\n`))
  }
  channel.send(MESSAGE.request, 'exit-status', false, status)
  channel.close()
}

function readSize(message: Message): TerminalSize {
  return { columns: message.uint32() || 80, rows: message.uint32() || 24 }
}
