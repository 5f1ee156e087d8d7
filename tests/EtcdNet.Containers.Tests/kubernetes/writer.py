"""Writes new keys through the chart's Service, and appends each acknowledged one to a file. Usage: writer.py FILE

It uses TLS once the working directory has certificates. With PASSWORD, it also logs in as root.
"""
import base64
import http.client
import json
import os
import ssl
import sys
import time
import uuid

SERVICE = "etcdnet.default.svc.cluster.local:2379"


def call(connection, headers, path, **body):
    connection.request("POST", path, json.dumps(body), headers)
    response = connection.getresponse()
    text = response.read()
    if response.status != 200:
        raise OSError(text)
    return json.loads(text)


def connect():
    if not os.path.exists("client.crt"):
        return http.client.HTTPConnection(SERVICE, timeout=5), {}
    context = ssl.create_default_context(cafile="ca.crt")
    context.load_cert_chain("client.crt", "client.key")
    connection = http.client.HTTPSConnection(SERVICE, timeout=5, context=context)
    if "PASSWORD" not in os.environ:
        return connection, {}
    login = call(connection, {}, "/v3/auth/authenticate", name="root", password=os.environ["PASSWORD"])
    return connection, {"Authorization": login["token"]}


with open(sys.argv[1], "a", buffering=1) as acknowledged:
    session = None
    while True:
        key = f"write/{uuid.uuid4()}"
        try:
            session = session or connect()
            call(*session, "/v3/kv/put", key=base64.b64encode(key.encode()).decode())
            acknowledged.write(key + "\n")
        except (OSError, http.client.HTTPException) as error:
            print(time.strftime("%T"), repr(error), flush=True)
            session = None
        time.sleep(0.05)
