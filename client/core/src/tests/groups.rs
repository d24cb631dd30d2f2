//! Groups: events and requests about groups, with lost replies and refusals.

use super::*;

/// Connects a client for each name.
async fn connect<const N: usize>(
    model: &Model,
    names: [&str; N],
) -> [(Client, Receiver<Event>); N] {
    let urls = [model.node("a").await];
    let mut clients = names.map(|name| Client::connect(options(&urls, name)));
    for (_, events) in &mut clients {
        until(events, connected).await;
    }
    clients
}

async fn change(events: &mut Receiver<Event>) -> Change {
    let change = |event: &Event| match event {
        Event::Group { change, .. } => Some(change.clone()),
        _ => None,
    };
    until(events, change).await
}

/// Waits until the model fulfils a condition.
async fn wait_for(model: &Model, condition: impl Fn(&model::World) -> bool) {
    let fulfilled = async {
        while !condition(&model.world()) {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, fulfilled).await.expect("condition not fulfilled in time");
}

#[tokio::test]
async fn a_message_to_a_group_reaches_all_members_and_is_acknowledged() {
    let model = Model::new();
    let [(alice, mut hers), (_bob, mut his), (cat, mut cats)] =
        connect(&model, ["alice", "bob", "cat"]).await;
    let group = alice.create_group("plan", &["bob", "cat"]).await.unwrap();
    let conv = format!("g:{group}");
    for events in [&mut hers, &mut his, &mut cats] {
        let created = change(events).await;
        assert_eq!((created.conv.as_str(), created.seq, created.by.as_str()), (&*conv, 1, "alice"));
        let News::Created { title, users } = created.news else { panic!("not created") };
        assert_eq!((title.as_str(), users.len()), ("plan", 3));
    }
    let accepted = alice.send(&conv, "hi").await.unwrap();
    assert_eq!(accepted.seq, 2, "a change and a message have one order");
    for events in [&mut his, &mut cats] {
        let message = |event: &Event| match event {
            Event::Message { message, .. } => Some(message.clone()),
            _ => None,
        };
        let message = until(events, message).await;
        assert_eq!((message.conv, message.from, message.seq), (conv.clone(), "alice".into(), 2));
    }
    let acked = |user: &str| (user.to_owned(), "main".to_owned());
    // The later of the two may acknowledge the message together with the other's receipt.
    wait_for(&model, |world| {
        ["bob", "cat"].iter().all(|user| world.acked.get(&acked(user)) >= Some(&2))
    })
    .await;
    assert_eq!(cat.groups().await.unwrap()[0].role, Role::Member);
    let info = cat.group(&group).await.unwrap();
    let admin = Member { user: "alice".into(), role: Role::Admin, name: None };
    assert_eq!((info.title.as_str(), &info.members[0]), ("plan", &admin));
}

#[tokio::test]
async fn group_watermarks_follow_the_slowest_member_and_never_decrease() {
    let model = Model::new();
    let [(alice, mut hers), (bob, _his), (cat, _cats)] =
        connect(&model, ["alice", "bob", "cat"]).await;
    let conv = format!("g:{}", alice.create_group("ticks", &["bob", "cat"]).await.unwrap());
    alice.send(&conv, "hi").await.unwrap();
    bob.read(&conv, 2);
    let members_behind = || async {
        let all = alice.receipts(&conv).await.unwrap();
        all.iter().filter(|one| one.user != "alice" && one.read < 2).count()
    };
    timeout(TIMEOUT, async { while members_behind().await == 2 {} }).await.unwrap();
    let (mut received, mut newest) = (Vec::new(), Marks::default());
    let mut stale_sent = false;
    while newest.sent < 9 {
        let ticks = |event: &Event| match event {
            Event::Ticks { conv: of, marks } if *of == conv => Some(*marks),
            Event::Receipt { receipt, .. } => {
                assert_eq!(receipt.by, None, "the watermarks cover all other members");
                None
            }
            _ => None,
        };
        newest = until(&mut hers, ticks).await;
        received.push(newest);
        if newest.delivered == 2 && newest.read == 0 {
            // One of the two other members has read the message, so cat reads it, too.
            cat.read(&conv, 2);
        }
        if newest.read == 2 && !stale_sent {
            stale_sent = true;
            let stale = json!({"conv": conv, "delivered": 1, "read": 1, "at": 7});
            model.world().append("alice", "receipt", stale);
            model.world().append(
                "alice",
                "sent",
                json!({"mid": "m", "conv": conv, "seq": 9,
                "at": 8, "cid": "other", "device": "phone"}),
            );
            model.notify_nodes();
        }
    }
    assert_eq!(newest, Marks { sent: 9, delivered: 2, read: 2 });
    let rising = |pair: &[Marks]| {
        pair[0].sent <= pair[1].sent
            && pair[0].delivered <= pair[1].delivered
            && pair[0].read <= pair[1].read
    };
    assert!(received.windows(2).all(rising), "{received:?}");
}

#[tokio::test]
async fn an_unanswered_group_creation_is_repeated_with_its_cid() {
    let model = Model::new();
    let [(alice, mut hers), (_bob, mut his)] = connect(&model, ["alice", "bob"]).await;
    model.world().lose_group_replies = 1;
    let creator = alice.clone();
    let created = tokio::spawn(async move { creator.create_group("once", &["bob"]).await });
    wait_for(&model, |world| world.group_requests.len() == 1).await;
    alice.cut();
    let group = timeout(TIMEOUT, created).await.unwrap().unwrap().unwrap();
    let requests = model.world().group_requests.clone();
    assert!(requests.len() == 2 && requests[0] == requests[1], "one cid: {requests:?}");
    alice.add_to_group(&group, &["cat"]).await.unwrap();
    for events in [&mut hers, &mut his] {
        let seqs = [change(events).await.seq, change(events).await.seq];
        assert_eq!(seqs, [1, 2], "created once");
    }
}

#[tokio::test]
async fn leaving_a_group_succeeds_after_a_lost_reply() {
    let model = Model::new();
    let [(alice, _hers), (bob, _his)] = connect(&model, ["alice", "bob"]).await;
    let group = alice.create_group("short", &["bob"]).await.unwrap();
    model.world().lose_group_replies = 1;
    let (leaving, from) = (bob.clone(), group.clone());
    let left = tokio::spawn(async move { leaving.leave_group(&from).await });
    wait_for(&model, |world| world.group_requests.len() == 2).await;
    bob.cut();
    assert_eq!(timeout(TIMEOUT, left).await.unwrap().unwrap(), Ok(()));
    assert_eq!(model.world().group_requests[1..], ["group.leave", "group.leave"]);
}

#[tokio::test]
async fn final_refusals_are_returned_and_temporary_ones_repeated() {
    let model = Model::new();
    let [(alice, _hers), (bob, _his)] = connect(&model, ["alice", "bob"]).await;
    model.world().refuse_group_requests = 2;
    let group = alice.create_group("late", &["bob"]).await.unwrap();
    assert_eq!(model.world().group_requests.len(), 3);
    let unknown = alice.create_group("none", &["nobody"]).await;
    assert!(matches!(unknown, Err(GroupRefused::NotFound(_))), "{unknown:?}");
    let not_admin = bob.add_to_group(&group, &["cat"]).await;
    assert!(matches!(not_admin, Err(GroupRefused::NotAllowed(_))), "{not_admin:?}");
    let elsewhere = bob.group("no-such-group").await;
    assert!(matches!(elsewhere, Err(GroupRefused::NotFound(_))), "{elsewhere:?}");
    bob.close();
    let late = bob.groups().await;
    assert!(matches!(late, Err(GroupRefused::Impossible(_))), "{late:?}");
}

#[tokio::test]
async fn the_members_of_the_largest_group_fit_into_a_frame() {
    let model = Model::new();
    let [(alice, _hers)] = connect(&model, ["alice"]).await;
    // JSON needs two bytes for each quotation mark.
    model.world().display_name = Some("\"".repeat(128));
    let names: Vec<String> = (1..1_024).map(|i| format!("{i:0>64}")).collect();
    let members: Vec<&str> = names.iter().map(String::as_str).collect();
    let group = alice.create_group("large", &members).await.unwrap();
    let info = timeout(TIMEOUT, alice.group(&group)).await.expect("no reply in time").unwrap();
    assert_eq!(info.members.len(), 1_024);
}
