"""The rows of MQTT. In a load, {n} is the size of the input."""

from harness import Figures

from rows.row import Load, Row
from rows.servers import NATS, OURS, Deployment


def both(load: str) -> dict[str, Load]:
    def run(servers: Deployment, size: int) -> Figures:
        return servers.go_load(servers.addresses("mqtt")[:1], *load.format(n=size).split())

    return {OURS: run, NATS: run}


def by_size(name: str, load: str) -> Row:
    return Row(f"MQTT {name}", 128, "bytes", both(f"{load} --size {{n}}"), is_whole=True)


ROWS = [
    by_size("QoS 0", "mqtt --conns 4 --window 500"),
    by_size("QoS 1, 10 pairs of clients", "mqtt --qos 1 --conns 10 --window 20"),
    by_size("QoS 2, 10 pairs of clients", "mqtt --qos 2 --conns 10 --window 5"),
    by_size("retained publish, 30 clients", "mqtt-retain --qos 1 --conns 30"),
    Row("MQTT retained, to a new subscriber", 100, "topics", both("mqtt-retained --keys {n}")),
]
