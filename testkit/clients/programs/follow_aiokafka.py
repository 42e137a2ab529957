"""A follower with aiokafka, as followers.go describes it."""
import asyncio
import sys
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

bootstrap, topic = sys.argv[1], sys.argv[2]
settings = {name: int(value) for name, value in (word.split("=") for word in sys.argv[3:])}


async def write():
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True, **settings) as producer:
        while True:
            value = str(time.time_ns() // 1_000_000)
            try:
                await producer.send_and_wait(topic, value.encode(), value.encode())
                print("acked", value, flush=True)
            except KafkaError as error:
                print("failed", value, error, flush=True)
            await asyncio.sleep(0.25)


async def read():
    async with AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=topic, auto_offset_reset="earliest", **settings) as consumer:
        async for message in consumer:
            print("read", message.value.decode(), flush=True)


async def main():
    await asyncio.gather(write(), read())


asyncio.run(main())
