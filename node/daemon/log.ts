import { join } from 'node:path'
import { pino, type Logger } from 'pino'
import { LOG_NAME, mapDiskError } from '../data/index.ts'
import { isOpenAt, LogFile } from './log-file.ts'
import { logLine } from './log-line.ts'
import type { DaemonOptions } from './options.ts'
import { lossyStderr } from './stderr.ts'

/** Opens `daemon.log` for a service or a detached daemon. Any other daemon logs to stderr. */
export function openLogFile(options: DaemonOptions): LogFile | undefined {
  const path = join(options.dataDir, LOG_NAME)
  try {
    return options.isService || isOpenAt(process.stderr.fd, path) ? new LogFile(path, options) : undefined
  } catch (error) {
    throw mapDiskError(error, path)
  }
}

/**
 * Creates the daemon's logger, which writes JSON lines or human-readable lines. Writes are synchronous, so the last
 * line before a crash is not lost.
 */
export async function createLog({ logLevel, logFormat }: DaemonOptions, file?: LogFile): Promise<Logger> {
  const options = {
    level: logLevel,
    base: null,
    serializers: { error: pino.stdSerializers.err, cause: pino.stdSerializers.err },
  }
  if (file)
    return pino(
      options,
      lossyStderr((bytes) => file.write(bytes)),
    )
  if (logFormat === 'json') return pino(options, lossyStderr())
  const { default: pretty } = await import('pino-pretty')
  return pino(
    options,
    pretty({
      destination: lossyStderr(),
      translateTime: 'SYS:HH:MM:ss',
      ignore: 'pid,hostname,name',
      hideObject: true,
      messageFormat: logLine,
    }),
  )
}
