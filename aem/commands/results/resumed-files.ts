import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { FileDecoder, FilePrefix, type FileRequest, type ResultSource } from '../../data/results/index.ts'
import { isTransient, resuming, type ResumePolicy } from '../../client/index.ts'

/** How long a download waits for its node or the daemon. This outlasts a reboot. */
const DOWNLOAD_WITHIN_MS = 120_000

/**
 * Makes downloads continue after an outage. They ask again from the start of the interrupted file, which shows
 * whether that file has changed.
 */
export function resumingReads(
  { output, signal }: Pick<CommandContext, 'output' | 'signal'>,
  read: (request: FileRequest) => AsyncIterable<Uint8Array>,
): ResultSource['read'] {
  const outages = new Map<string, 'reported' | 'given-up'>()
  const policyFor = (replica: string): ResumePolicy => ({
    patienceMs: (error) => (isTransient(error) && outages.get(replica) !== 'given-up' ? DOWNLOAD_WITHIN_MS : 0),
    onBreak() {
      if (outages.has(replica)) return
      outages.set(replica, 'reported')
      output.progress(`the download was interrupted; retrying for ${DOWNLOAD_WITHIN_MS / 1000} s`)
    },
  })
  return (request) => {
    const policy = policyFor(request.replica)
    let decoder: FileDecoder | undefined
    let count = 0
    return {
      async *file(bytesMax) {
        const [at, received] = [count++, new FilePrefix()]
        let isRepeat = false
        const open = (): AsyncIterable<Uint8Array> => {
          if (!decoder || isRepeat) decoder = new FileDecoder(read({ ...request, files: request.files.slice(at) }))
          isRepeat = true
          return received.continueFrom(decoder.file(bytesMax))
        }
        try {
          yield* resuming(open, policy, signal)
        } catch (thrown) {
          if (isTransient(asRoostError(thrown))) outages.set(request.replica, 'given-up')
          throw thrown
        }
      },
      close: async () => decoder?.close(),
    }
  }
}
