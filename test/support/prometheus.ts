import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { dirname, join } from 'node:path'
import { until } from './machine.ts'
import { findFreePort } from './ports.ts'
import { askRaw } from './raw-http.ts'

export interface Prometheus {
  /** Evaluates an instant query. Throws if Prometheus rejects it. */
  query(expression: string): Promise<{ labels: Record<string, string>; value: number }[]>
  end(): Promise<void>
}

/** Starts the Prometheus on PATH on loopback, with its database next to the configuration file. */
export async function startPrometheus(config: string): Promise<Prometheus> {
  const place = { host: '127.0.0.1', port: await findFreePort() }
  const flags = [
    `--config.file=${config}`,
    `--storage.tsdb.path=${join(dirname(config), 'tsdb')}`,
    `--web.listen-address=${place.host}:${place.port}`,
  ]
  const child = spawn('prometheus', flags, { stdio: 'ignore' })
  const exited = once(child, 'exit')
  const isReady = async (): Promise<boolean> => (await askRaw(place, '/-/ready').catch(() => {}))?.status === 200
  return {
    async query(expression) {
      await until('Prometheus is ready', isReady)
      const { status, text, body } = await askRaw(place, `/api/v1/query?query=${encodeURIComponent(expression)}`)
      if (status !== 200) throw new Error(`${expression}: ${text}`)
      return body.data.result.map(({ metric, value }: any) => ({ labels: metric, value: Number(value[1]) }))
    },
    async end() {
      child.kill('SIGKILL')
      await exited
    },
  }
}
