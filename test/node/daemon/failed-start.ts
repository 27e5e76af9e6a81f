// Starts a daemon twice in one process, first on an API port that is taken. The process exits only if nothing stays open.

import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { pino } from 'pino'
import { plugin } from '../../../aem/index.ts'
import { loadSettings } from '../../../node/config/index.ts'
import { startDaemon, type Daemon } from '../../../node/daemon/index.ts'
import { asRoostError } from '../../../overlay/index.ts'

const taken = createServer().listen(0, '127.0.0.1')
await once(taken, 'listening')
const { port: apiPort } = taken.address() as AddressInfo
const settings = await loadSettings({ env: process.env, flags: {}, pluginNames: ['aem'], warn: console.error })
const configuration = { initial: settings, read: async () => settings }
const start = (): Promise<Daemon> =>
  startDaemon(
    { ...settings, apiPort, listen: ['127.0.0.1'], logFormat: 'json', configuration },
    { log: pino({ level: 'error' }), builtInPlugins: { aem: async () => plugin }, version: '0.0.0', onStop: () => {} },
  )

await start().catch((error: unknown) => console.log(asRoostError(error).code))
await once(taken.close(), 'close')
const daemon = await start()
console.log('started')
await daemon.stop('shutdown')
