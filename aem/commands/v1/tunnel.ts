import type { Socket } from 'node:net'
import { isOwnUser } from '../../../lib/http/index.ts'
import type { CommandContext, Output } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { isFinal } from '../../protocol/index.ts'
import { jobEnd } from '../../client/index.ts'
import { loadPorts } from '../interactive/index.ts'
import { ReplyStream } from './reply-stream.ts'
import type { TunnelRequest } from './schemas.ts'
import { ownJob, waitFor } from './wait.ts'

/** How long connections stay open after the job has ended. */
const LINGER_MS = 5_000

/** Forwards a port on loopback to a unit, until the job ends or the caller disconnects. */
export async function openTunnel(
  client: CommandContext,
  name: string,
  { port: remote, unit = 0, localPort: local = 0 }: TunnelRequest,
): Promise<Response> {
  const { id, array } = await ownJob(client, name, unit)
  if (array) throw new RoostError('USAGE', `job ${id} is an array`, { hint: `name one element, such as ${id}_1` })
  const job = await waitFor(client, id, { until: 'started' })
  if (isFinal(job.state)) throw new RoostError('CONFLICT', `job ${id} has ended: ${job.reason}`)
  const reply = new ReplyStream(client.signal)
  const send = (line: object): void => reply.write(Buffer.from(`${JSON.stringify(line)}\n`))
  // Many callers read only the first line.
  const progress: Output['progress'] = (message) => void (reply.isFull || send({ type: 'warning', message }))
  const admits = async (socket: Socket): Promise<boolean> => {
    // Only Linux reports who owns a socket.
    if (process.platform !== 'linux' || (await isOwnUser(socket))) return true
    progress('refused a connection that does not belong to your Unix user')
    return false
  }
  const ended = new AbortController()
  const signal = AbortSignal.any([client.signal, ended.signal])
  const target = { context: { ...client, output: { ...client.output, progress } }, id, unit, signal }
  const { forwardPort } = await loadPorts()
  send({ type: 'listening', port: await forwardPort(target, { local, remote }, { admits }) })
  reply.endWith(
    jobEnd(client, job)
      .then(
        ({ reason }) => send({ type: 'ended', message: reason }),
        (thrown: unknown) => send({ type: 'error', error: asRoostError(thrown).toJSON() }),
      )
      // The server's last bytes may still be on their way.
      .finally(() => setTimeout(() => ended.abort(), LINGER_MS).unref()),
  )
  return reply.response('application/x-ndjson')
}
