import { resolve } from 'node:path'
import { encode } from 'cborg'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { timeText } from '../../lib/terminal/index.ts'
import { RoostError, VOLUME_GRANT_ACTION, volumeGrantOf } from '../../overlay/index.ts'
import type { S3Key, S3Report, S3Status } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'

const REGION = 'us-east-1'

export type ServeOptions = Readonly<Partial<Record<'port' | 'listen' | 'tlsCert' | 'tlsKey', string>>>

export interface KeyOptions {
  readonly format: 'env' | 'aws' | 'rclone'
  readonly volume?: readonly string[]
  readonly readOnly?: true
  readonly rotate?: true
}

type Credentials = S3Key & { readonly secretAccessKey: string; readonly endpoint: string }

export async function serve(context: CommandContext, { port, listen, tlsCert, tlsKey }: ServeOptions): Promise<void> {
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) < 65_536))
    throw new RoostError('USAGE', `invalid port ${port}`, { hint: 'use a number from 0 to 65535' })
  const listener = {
    listen,
    port: port && Number(port),
    tlsCert: tlsCert && resolve(tlsCert),
    tlsKey: tlsKey && resolve(tlsKey),
  }
  const { endpoint = '' } = await send<S3Status>(context, 'PUT', '', listener)
  context.output.document({ endpoint })
  context.output.line(endpoint)
  if (!/^https:|^http:\/\/(127\.|\[::1\]|localhost\b)/.test(endpoint))
    context.output.progress(
      'files cross the network unencrypted; add --tls-cert and --tls-key to protect them',
      'warning',
    )
  context.output.progress('set up your S3 client with: eval "$(roost fs s3 key)"')
}

export async function stop(context: CommandContext): Promise<void> {
  context.output.document(await send(context, 'DELETE', ''))
}

export async function key(context: CommandContext, name: string, options: KeyOptions): Promise<void> {
  const { endpoint, problem, needsGrants } = await send<S3Report>(context, 'GET', '')
  // Credentials without an endpoint would make a client talk to Amazon.
  if (endpoint === undefined)
    throw new RoostError('CONFLICT', `the S3 gateway is not running${problem ? `: ${problem}` : ''}`, {
      hint: `${needsGrants ? "ask this machine's owner to run" : 'start it with'} \`roost fs s3 serve\``,
    })
  const { volume: volumes, readOnly: isReadOnly, rotate } = options
  await Promise.all((volumes ?? []).map((volume) => new GridFiles(context).get(`/volumes/${volume}`)))
  const grants = needsGrants ? await grantVolumes(context, volumes) : undefined
  const issued = await send<Credentials>(context, 'POST', '/keys', { name, rotate, isReadOnly, volumes, grants })
  context.output.document({ ...issued, endpoint, region: REGION })
  for (const line of configuration({ ...issued, endpoint }, options.format)) context.output.line(line)
  if (issued.isReadOnly) context.output.progress('this key is read-only')
  if (issued.volumes)
    context.output.progress(`this key covers only these volumes: ${issued.volumes.join(', ') || 'none'}`)
  if (issued.expiresMs !== undefined)
    context.output.progress(
      `valid until ${timeText(issued.expiresMs)}; run this again to renew the key or to cover new volumes`,
    )
}

export async function listKeys(context: CommandContext): Promise<void> {
  const { endpoint, keys } = await send<S3Report>(context, 'GET', '')
  context.output.document({ endpoint, keys })
  if (keys.length === 0) return context.output.progress('no access keys; create one with `roost fs s3 key`')
  const rows = keys.map(({ name, accessKeyId, memberName, isReadOnly, volumes, createdMs, expiresMs }) => ({
    name,
    id: accessKeyId,
    member: memberName,
    access: isReadOnly ? 'read' : 'read,write',
    created: timeText(createdMs),
    expires: expiresMs === undefined ? '-' : timeText(expiresMs),
    volumes: volumes?.join(',') ?? '*',
  }))
  context.output.table(rows, ['name', 'id', 'member', 'access', 'created', 'expires', 'volumes'])
}

export async function revoke(context: CommandContext, nameOrId: string): Promise<void> {
  await send(context, 'DELETE', `/keys/${encodeURIComponent(nameOrId)}`)
  context.output.document({ revoked: nameOrId })
}

/** Signs a grant for each volume, and passes encryption keys to the daemon, which keeps them only in memory. */
async function grantVolumes(context: CommandContext, volumes: readonly string[] | undefined): Promise<string[]> {
  const grid = new GridFiles(context)
  const grants: string[] = []
  for (const volume of volumes ?? (await grid.volumes()).volumes) {
    if (await context.keys.get(volume)) await grid.lookup({ volume, path: '/' })
    const grant = volumeGrantOf(await context.sign(VOLUME_GRANT_ACTION, { volume }), volume)
    grants.push(Buffer.from(encode(grant)).toString('base64'))
  }
  return grants
}

function configuration(
  { endpoint, accessKeyId, secretAccessKey }: Credentials,
  format: KeyOptions['format'],
): string[] {
  if (format === 'env')
    return Object.entries({
      AWS_ENDPOINT_URL: endpoint,
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_DEFAULT_REGION: REGION,
    }).map(([name, value]) => `export ${name}='${value.replaceAll("'", `'\\''`)}'`)
  const secrets = [`access_key_id = ${accessKeyId}`, `secret_access_key = ${secretAccessKey}`]
  return format === 'aws'
    ? ['[profile roost]', `endpoint_url = ${endpoint}`, `region = ${REGION}`, ...secrets.map((line) => `aws_${line}`)]
    : ['[roost]', 'type = s3', 'provider = Other', `endpoint = ${endpoint}`, `region = ${REGION}`, ...secrets]
}

async function send<Reply>({ fetch }: CommandContext, method: string, path: string, body?: object): Promise<Reply> {
  const json = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
  return (await (await fetch(`http://roost/xfs/s3${path}`, { method, ...json })).json()) as Reply
}
