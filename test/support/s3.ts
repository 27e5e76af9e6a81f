import { createHmac, hash } from 'node:crypto'
import { request, type IncomingMessage, type RequestOptions } from 'node:http'
import { Readable } from 'node:stream'

/** The output of `roost fs s3 key --json`. */
export interface S3Credentials {
  readonly endpoint: string
  readonly accessKeyId: string
  readonly secretAccessKey: string
}

export interface RawS3Request {
  readonly method?: string
  /** The path, already percent-encoded. */
  readonly path: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Uint8Array | Readable
  /** Options for the connection, such as a Unix socket that leads to the endpoint. */
  readonly connection?: Pick<RequestOptions, 'socketPath' | 'signal' | 'agent'>
}

/** Returns the whole environment for S3 clients, in which they can reach only this endpoint. rclone calls it `s3:`. */
export function s3Environment(
  { endpoint, accessKeyId, secretAccessKey }: S3Credentials,
  home: string,
): NodeJS.ProcessEnv {
  if (new URL(endpoint).hostname !== '127.0.0.1') throw new Error(`${endpoint} is not on loopback`)
  return {
    PATH: process.env['PATH'],
    HOME: home,
    LC_ALL: 'C.UTF-8',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: endpoint,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_MAX_ATTEMPTS: '1',
    RCLONE_CONFIG: '/dev/null',
    RCLONE_RETRIES: '1',
    RCLONE_CONFIG_S3_TYPE: 's3',
    RCLONE_CONFIG_S3_PROVIDER: 'Other',
    RCLONE_CONFIG_S3_ENDPOINT: endpoint,
    RCLONE_CONFIG_S3_ACCESS_KEY_ID: accessKeyId,
    RCLONE_CONFIG_S3_SECRET_ACCESS_KEY: secretAccessKey,
  }
}

/** Signs and sends a request over HTTP exactly as given, including those that no SDK would send. */
export function sendS3(
  { endpoint, accessKeyId, secretAccessKey }: S3Credentials,
  { method = 'GET', path, query = {}, headers: given, body = '', connection }: RawS3Request,
): Promise<IncomingMessage> {
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
  const scope = `${time.slice(0, 8)}/us-east-1/s3/aws4_request`
  const headers = {
    host: new URL(endpoint).host,
    'x-amz-content-sha256': 'UNSIGNED-PAYLOAD',
    'x-amz-date': time,
    ...given,
  }
  const sorted = (pairs: string[][]): string[][] => pairs.sort(([one], [other]) => (one! < other! ? -1 : 1))
  const search = sorted(Object.entries(query).map((pair) => pair.map(percentEncode)))
    .map((pair) => pair.join('='))
    .join('&')
  const lines = sorted(Object.entries(headers)).map(([name, value]) => `${name}:${value!.trim().replace(/ +/g, ' ')}`)
  const names = Object.keys(headers).sort().join(';')
  const canonical = [method, path, search, ...lines, '', names, headers['x-amz-content-sha256']].join('\n')
  let signature: Buffer = Buffer.from(`AWS4${secretAccessKey}`)
  for (const text of [...scope.split('/'), ['AWS4-HMAC-SHA256', time, scope, hash('sha256', canonical)].join('\n')])
    signature = createHmac('sha256', signature).update(text).digest()
  const authorization = `AWS4-HMAC-SHA256 Credential=${accessKeyId}/${scope}, SignedHeaders=${names}, Signature=${signature.toString('hex')}`
  return new Promise((resolve, reject) => {
    const sent = request(
      endpoint,
      { ...connection, method, path: `${path}?${search}`, headers: { ...headers, authorization } },
      resolve,
    )
    sent.on('error', reject)
    if (body instanceof Readable) body.pipe(sent)
    else sent.setHeader('content-length', Buffer.byteLength(body)).end(body)
  })
}

export function percentEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (one) => `%${Buffer.from(one).toString('hex').toUpperCase()}`)
}
