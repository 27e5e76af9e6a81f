"""Runs as a job. Reports which of the test's servers (servers.py) it can use, and exits with output still unsent."""
import asyncio, errno, json, os, socket, sys, threading

own, remote, remote6 = sys.argv[1:]


def tcp(host, port=7000, size=1):
    data = os.urandom(size)
    with socket.socket(socket.AF_INET6 if ':' in host else socket.AF_INET) as client:
        client.connect((host, port))
        threading.Thread(target=lambda: (client.sendall(data), client.shutdown(socket.SHUT_WR))).start()
        return client.makefile('rb').read() == data


def udp(host, how='connect'):
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        if how == 'connect':
            client.connect((host, 7000))
            client.send(b'x')
        elif how == 'sendto':
            client.sendto(b'x', (host, 7000))
        else:
            client.sendmsg([b'x'], [], 0, (host, 7000))
        return client.recvfrom(9) == (b'x', (host, 7000))


async def concurrent():
    async def one(line):
        reader, writer = await asyncio.open_connection(remote, 7000)
        writer.write(line)
        ends = writer.get_extra_info('sockname')[0], writer.get_extra_info('peername')
        return await reader.readline() == line and ends == (own, (remote, 7000))

    return all(await asyncio.gather(*[one(b'%d\n' % number) for number in range(50)]))


def own_server():
    with socket.create_server(('127.0.0.1', 7000)) as server, socket.create_connection(('127.0.0.1', 7000)) as client:
        return server.accept()[1] == client.getsockname()


def outcome(check, *arguments):
    try:
        return check(*arguments)
    except OSError as error:
        return errno.errorcode.get(error.errno, str(error))


print(json.dumps({
    'remote': {
        'name': outcome(tcp, 'server.test.'),
        'large': outcome(tcp, remote, 7000, 20_000_000),
        'ipv6': outcome(tcp, remote6),
        'mapped': outcome(tcp, '::ffff:' + remote),
        'concurrent': outcome(asyncio.run, concurrent()),
        **{how: outcome(udp, remote, how) for how in ['sendmsg', 'sendto', 'connect']},
    },
    'closed': outcome(tcp, remote, 7002),
    'local': [
        *[outcome(tcp, host) for host in ['127.0.0.1', '::1', '::ffff:127.0.0.1', '0.0.0.0', own]],
        *[outcome(udp, host) for host in ['127.0.0.1', own]],
        outcome(socket.socket(socket.AF_UNIX).connect, '\0desktop'),
    ],
    'own': outcome(own_server),
}), flush=True)
socket.create_connection((remote, 7001)).sendall(bytes(10_000_000))
os._exit(0)
