"""What the servers tell the clients of Sentinel."""

from lib.server import until


def named(client, service="mymaster"):
    """The host and port of the master, or None."""
    address = client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service)
    return address and (address[0].decode(), int(address[1]))


def until_agreed(clients, among):
    """All clients are told of the same master. Returns its value in `among`, whose keys are addresses."""
    answers = set()

    def have_agreed():
        answers.clear()
        answers.update(map(named, clients))
        return len(answers) == 1 and answers <= among.keys()

    until(have_agreed, lambda: f"one of {list(among)} as the master, not {answers}")
    return among[answers.pop()]
