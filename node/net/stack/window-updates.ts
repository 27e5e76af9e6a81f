import type { StreamMuxer } from '@libp2p/interface'

/**
 * Yamux answers every message with a window update, which doubles the writes and wakes the sender again. It has no
 * option for this, so the patch relies on its internals. If those change, only performance suffers.
 */

/** The part of the `@libp2p/yamux` muxer that is patched. */
interface YamuxMuxer {
  sendFrame?(header: YamuxHeader, data?: unknown): boolean
}
interface YamuxHeader {
  readonly type: number
  readonly flag: number
  readonly streamID: number
  readonly length: number
}
const WINDOW_UPDATE = 1

/**
 * How much window credit a receiver may withhold. The sender cannot use it meanwhile, so it is limited to 25% of the
 * smallest window.
 */
const OWED_BYTES_MAX = 65_536

/** Batches yamux window updates until they reach `OWED_BYTES_MAX`. */
export function batchWindowUpdates(muxer: StreamMuxer): void {
  const yamux = muxer as YamuxMuxer
  const { sendFrame } = yamux
  if (!sendFrame) return
  /** The withheld credit by stream id. Entries of closed streams are pruned when a new one is added. */
  const owedBytes = new Map<number, number>()
  yamux.sendFrame = (header, data) => {
    const { type, flag, streamID, length } = header
    if (type !== WINDOW_UPDATE || flag !== 0) return sendFrame.call(yamux, header, data)
    const bytes = (owedBytes.get(streamID) ?? 0) + length
    if (bytes >= OWED_BYTES_MAX) {
      owedBytes.delete(streamID)
      return sendFrame.call(yamux, { ...header, length: bytes }, data)
    }
    if (!owedBytes.has(streamID)) forgetEnded(owedBytes, muxer)
    owedBytes.set(streamID, bytes)
    return true
  }
}

function forgetEnded(owedBytes: Map<number, number>, { streams }: StreamMuxer): void {
  if (owedBytes.size <= 2 * streams.length) return
  const open = new Set(streams.map((stream) => (stream as { readonly streamId?: number }).streamId))
  for (const id of owedBytes.keys()) if (!open.has(id)) owedBytes.delete(id)
}
