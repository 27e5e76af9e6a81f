"""Serves TCP and UDP echo on port 7000, a byte counter on 7001, and DNS, at the address in the first argument."""
import socket, sys, threading

address, answer = sys.argv[1:]
family = socket.AF_INET6 if ':' in address else socket.AF_INET


def background(work, *arguments):
    threading.Thread(target=work, args=arguments).start()


def echo(connection):
    with connection:
        while data := connection.recv(65536):
            connection.sendall(data)


def count(connection):
    print(len(connection.makefile('rb').read()), flush=True)


def accept(server, serve):
    while True:
        background(serve, server.accept()[0])


def resolve(query):
    is_ipv4 = query[-3] == 1
    record = bytes.fromhex('c00c000100010000003c0004') + socket.inet_aton(answer)
    return query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_ipv4, 0, 0, 0, 0]) + query[12:] + record * is_ipv4


def reply(server, transform):
    while True:
        data, sender = server.recvfrom(65536)
        server.sendto(transform(data), sender)


for port, serve in (7000, echo), (7001, count):
    background(accept, socket.create_server((address, port), family=family, dualstack_ipv6=address == '::'), serve)
for port, transform in (7000, bytes), (53, resolve):
    server = socket.socket(family, socket.SOCK_DGRAM)
    server.bind((address, port))
    background(reply, server, transform)
abstract = socket.socket(socket.AF_UNIX)
abstract.bind('\0desktop')
abstract.listen()
print('ready', flush=True)
threading.Event().wait()
