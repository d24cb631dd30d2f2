//! Port test: tries each port between a joining machine and each running one, in both directions.

use std::net::{SocketAddr, TcpListener};

use rookery::admin::join::{JoinProbe, JoinStep, Machine, Port};
use rookery::config::{Node, host_of};
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use super::Options;
use super::join::Inviter;
use crate::cli::{Failure, Outcome};

/// Use of the UDP ports that the system chooses.
const RELAYED: &str = "calls between two relays";

/// Tests the ports. Unless the node runs, this command answers at its ports meanwhile.
pub(super) async fn run(
    options: &Options,
    inviter: &Inviter,
    machines: &[Machine],
    node: &Node,
    is_running: bool,
) -> Outcome {
    let failed = |error| Failure::new(format!("cannot open a port for its test: {error}"));
    let media = node.media.as_ref().map(|media| media.listen);
    let tcp = [Some(node.listen), Some(node.cluster_listen), media, node.turn_listen];
    let tcp = tcp.into_iter().flatten().filter(|_| !is_running).map(TcpListener::bind);
    let _listeners = tcp.collect::<Result<Vec<_>, _>>().map_err(failed)?;
    let (mut echoes, mut ports) = (JoinSet::new(), Port::all_of(node));
    if let Some(turn) = node.turn_listen {
        if !is_running {
            echoes.spawn(echo(UdpSocket::bind(turn).await.map_err(failed)?));
        }
        let any = UdpSocket::bind(SocketAddr::new(turn.ip(), 0)).await.map_err(failed)?;
        let address =
            format!("{}:{}", host_of(&node.cluster_dial), any.local_addr().map_err(failed)?.port());
        ports.push(Port { purpose: RELAYED.to_owned(), address, is_udp: true });
        echoes.spawn(echo(any));
    }
    let mut failures = Vec::new();
    for machine in machines {
        let JoinProbe { closed, own } =
            inviter.at(machine)?.ask(JoinStep::Probe(ports.clone())).await?;
        let name = &machine.name;
        for port in closed {
            match port.purpose == RELAYED {
                true => options.tell(format!(
                    "warning: node {name} cannot send UDP to all ports of this machine, so some calls \
                     fail\n  to do: permit all UDP between the machines"
                )),
                false => failures.push(format!("node {name} cannot reach {port}")),
            }
        }
        let closed = Port::closed(&own).await;
        failures.extend(
            closed.iter().map(|port| format!("this machine cannot reach node {name} at {port}")),
        );
    }
    echoes.shutdown().await;
    if failures.is_empty() {
        options.tell("ok  the machines reach each other's ports");
        return Ok(());
    }
    Err(Failure::new(format!(
        "{}\n  to do: open these ports between the machines, in each firewall and router, and repeat the \
         command. If the address of this machine is wrong, add --address\nnothing was changed",
        failures.join("\n")
    )))
}

async fn echo(socket: UdpSocket) {
    while let Ok((_, from)) = socket.recv_from(&mut [0; 64]).await {
        let _asked_again = socket.send_to(&[0], from).await;
    }
}
