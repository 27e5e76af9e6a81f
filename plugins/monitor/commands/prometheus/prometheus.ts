import { isIP } from 'node:net'
import { resolve } from 'node:path'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../../overlay/index.ts'
import { writeExport } from '../../../../lib/terminal/index.ts'
import type { EndpointChange, EndpointReport } from '../../prometheus/index.ts'

const DEFAULT_PORT = 9667

export interface OpenFlags {
  readonly port?: string
  readonly listen?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly rotate?: boolean
}

export async function show(context: CommandContext): Promise<void> {
  print(context, await request(context, 'GET'))
}

/** `roost serve prometheus on`. Whatever the flags leave out keeps its current value. */
export async function open(
  context: CommandContext,
  { port, listen, tlsCert, tlsKey, rotate }: OpenFlags,
): Promise<void> {
  const hint = `for example, use \`--listen 127.0.0.1 --port ${DEFAULT_PORT}\``
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) <= 65_535))
    throw new RoostError('USAGE', `--port: expected a number from 0 to 65535, got "${port}"`, { hint })
  if (listen !== undefined && !isIP(listen))
    throw new RoostError('USAGE', `--listen: expected an IP address, got "${listen}"`, { hint })
  const { endpoint } = await request(context, 'GET')
  const listener = {
    listen: listen ?? endpoint?.listen ?? '127.0.0.1',
    port: Number(port ?? endpoint?.port ?? DEFAULT_PORT),
    tlsCert: tlsCert === undefined ? endpoint?.tlsCert : resolve(tlsCert),
    tlsKey: tlsKey === undefined ? endpoint?.tlsKey : resolve(tlsKey),
  }
  print(context, await request(context, 'PUT', { listener, rotate }))
}

export async function close(context: CommandContext): Promise<void> {
  context.output.document({ isOn: false, ...(await request(context, 'DELETE')) })
  context.output.line('the Prometheus endpoint is off')
}

export async function scrape({ fetch, output }: CommandContext): Promise<void> {
  const text = await (await fetch('/monitor/prometheus').catch(explainMissingRoute)).text()
  output.document({ text })
  if (!output.json) writeExport(output, text)
}

/** Prints only the configuration on stdout, so that it can be saved as it is. */
function print({ output }: CommandContext, { endpoint, problem }: EndpointReport): void {
  if (problem)
    throw new RoostError('CONFLICT', `the Prometheus endpoint is not listening: ${problem}`, {
      hint: 'run `roost serve prometheus on`, with other flags if necessary',
    })
  output.document({ isOn: endpoint !== undefined, ...endpoint })
  if (!endpoint) return output.progress('the Prometheus endpoint is off; open it with `roost serve prometheus on`')
  const { protocol, hostname } = new URL(endpoint.url)
  const lines = [
    'scrape_configs:',
    '  - job_name: roost',
    '    scrape_interval: 15s',
    ...(protocol === 'https:' ? ['    scheme: https'] : []),
    '    authorization:',
    `      credentials: '${endpoint.token}'`,
    '    static_configs:',
    `      - targets: ['${hostname}:${endpoint.port}']`,
  ]
  for (const line of lines) output.line(line)
  output.progress(`serving ${endpoint.url}; the token in this configuration can only read metrics`)
}

async function request({ fetch }: CommandContext, method: string, change?: EndpointChange): Promise<EndpointReport> {
  const content = change && { headers: { 'content-type': 'application/json' }, body: JSON.stringify(change) }
  return (await (
    await fetch('/monitor/prometheus/endpoint', { method, ...content }).catch(explainMissingRoute)
  ).json()) as EndpointReport
}

function explainMissingRoute(cause: unknown): never {
  if (asRoostError(cause).code !== 'ROUTE_NOT_FOUND') throw cause
  throw new RoostError('ROUTE_NOT_FOUND', 'the monitor plugin is turned off', {
    cause,
    hint: 'check `plugins.monitor` in the configuration, and restart the daemon',
  })
}
