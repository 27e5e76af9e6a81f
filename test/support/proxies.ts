import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from './machine.ts'
import { addressOf, type TestHost } from './namespaces.ts'

/** Real proxies on hosts of a test network. Their files go into `directory`. */

/** Starts nginx on port 443 with the given `location` blocks. Its self-signed certificate is `cert.pem`. */
export function startNginx(host: TestHost, directory: string, locations: string): Promise<ChildProcess> {
  const request = `req -x509 -newkey ed25519 -nodes -keyout key.pem -out cert.pem -subj /CN=test -addext subjectAltName=IP:${addressOf(host)}`
  execFileSync('openssl', request.split(' '), { cwd: directory, stdio: 'ignore' })
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`)
  writeFileSync(
    join(directory, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
     http { access_log off; ${temporary.join(' ')}
       server { listen 443 ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem; ${locations} } }`,
  )
  return start(host, directory, 'nginx', '-e', 'stderr', '-p', directory, '-c', 'nginx.conf')
}

/** Starts tinyproxy on port 8888. It accepts the login `lab:sesame`, and connects only to `port`. */
export function startTinyproxy(host: TestHost, directory: string, port: number): Promise<ChildProcess> {
  const settings = ['Port 8888', 'BasicAuth lab sesame', `ConnectPort ${port}`, `PidFile "${directory}/tinyproxy.pid"`]
  writeFileSync(join(directory, 'tinyproxy.conf'), `${settings.join('\n')}\n`)
  return start(host, directory, 'tinyproxy', '-d', '-c', 'tinyproxy.conf')
}

async function start(
  { through: [ip, ...prefix] }: TestHost,
  cwd: string,
  program: string,
  ...args: string[]
): Promise<ChildProcess> {
  const child = spawn(ip!, [...prefix, program, ...args], { cwd, stdio: 'ignore' })
  await until(`${program} listens`, () => existsSync(join(cwd, `${program}.pid`)))
  return child
}
