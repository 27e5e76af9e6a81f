import { request } from 'node:http'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { SOCKET_NAME } from '../../node/data/index.ts'

/** A daemon's response to a raw HTTP request. */
export interface Answer {
  readonly status: number
  readonly text: string
  /** The parsed body, or undefined if it is not JSON. */
  readonly body: any
}

export interface RawRequest {
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: Uint8Array | string
  /** Sends the body in chunks of this size, without a Content-Length. */
  readonly chunkBytes?: number
}

export type Place = { readonly socketPath: string } | { readonly host: string; readonly port: number }

export function socketOf(dataDir: string): Place {
  return { socketPath: join(dataDir, SOCKET_NAME) }
}

export function loopbackOf(api: string): Place {
  const { hostname, port } = new URL(api)
  return { host: hostname, port: Number(port) }
}

/** Sends one HTTP request without normalising its path. */
export function askRaw(place: Place, path: string, asked: RawRequest = {}): Promise<Answer> {
  const { method = 'GET', headers = {}, body, chunkBytes } = asked
  return new Promise((resolve, reject) => {
    let isAnswered = false
    const outgoing = request({ ...place, path, method, headers, agent: false }, (incoming) => {
      const chunks: Buffer[] = []
      incoming.on('data', (chunk: Buffer) => chunks.push(chunk))
      incoming.on('error', reject)
      incoming.on('end', () => {
        const text = Buffer.concat(chunks).toString()
        resolve({ status: incoming.statusCode!, text, body: parsed(text) })
      })
    })
    // The server may reject a long body before reading all of it. Ignore write errors once it has responded.
    outgoing.on('response', () => (isAnswered = true))
    outgoing.on('error', (error) => (isAnswered ? undefined : reject(error)))
    if (chunkBytes === undefined || body === undefined) outgoing.end(body)
    else {
      const bytes = Buffer.from(body)
      for (let at = 0; at < bytes.length; at += chunkBytes) outgoing.write(bytes.subarray(at, at + chunkBytes))
      outgoing.end()
    }
  })
}

/** Opens a connection without sending anything. */
export function openRaw(place: Place): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect('socketPath' in place ? { path: place.socketPath } : place)
    socket.once('connect', () => resolve(socket))
    socket.once('error', reject)
  })
}

/** Sends raw bytes and returns everything received until the connection closes or `waitMs` has passed. */
export async function sendRaw(place: Place, bytes: string | Uint8Array, waitMs = 5_000): Promise<string> {
  const socket = await openRaw(place)
  let text = ''
  socket.setEncoding('latin1').on('data', (chunk: string) => (text += chunk))
  const ended = new Promise<void>((resolve) => {
    socket.on('error', () => resolve())
    socket.on('close', () => resolve())
    setTimeout(resolve, waitMs).unref()
  })
  socket.write(bytes)
  await ended
  socket.destroy()
  return text
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
