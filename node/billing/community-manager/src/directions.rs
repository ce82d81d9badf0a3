//! The lines with which a community file states the directions that its final runs need.

use community::{Direction, Member, Meter};
use protocol::request::community::Completeness;
use protocol::response::books::run::UnstatedDirection;
use session::Session;

use crate::deployment::Deployment;

/// Stands where the values show no direction. The file refuses it, so it can't be pasted by mistake.
const UNKNOWN: &str = "?";

/// The advice for the meters that lack a direction and have a part from the epoch `unbilled` on. It is empty
/// if there are none.
pub async fn lines_to_add(session: &Session, deployment: &Deployment, unbilled: u64) -> Vec<String> {
    let operation = &deployment.operation;
    let is_needed =
        |meter: &Meter| meter.direction.is_none() && meter.span.end > meter.span.start.max(unbilled);
    let mut members = operation.terms.members.iter();
    if !members.any(|member| member.meters.iter().any(is_needed)) {
        return Vec::new();
    }

    let unstated = ask_node(session, deployment, unbilled).await.unwrap_or_default();
    let mut lines = vec![format!(
        "A final run needs each meter's direction: \"drawn\", \"fed-in\", \"both\" or \"net\". Stating it changes no billed \
         month. Give these members in {} these `meters`:",
        deployment.file.display()
    )];
    let mut has_unknown = false;
    let mut has_consumers = false;
    for (index, member) in operation.terms.members.iter().enumerate() {
        let needed = member.meters.iter().filter(|meter| is_needed(meter));
        let suggested = Vec::from_iter(needed.map(|meter| seen(&unstated, member, meter)));
        if suggested.is_empty() {
            continue;
        }
        has_unknown |= suggested.contains(&UNKNOWN);
        has_consumers |= suggested.contains(&Direction::Drawn.name());

        let line = operation.meters_line(index, |meter| {
            if is_needed(meter) {
                return Some(seen(&unstated, member, meter).to_owned());
            }
            meter.direction.map(|direction| direction.name().to_owned())
        });
        lines.push(format!("  # {}", operation.members[index].name));
        lines.push(format!("  {line}"));
    }

    if has_consumers {
        lines.push(
            "Check each \"drawn\": it only says that no feed-in was imported. A member with a plant needs \"both\"."
                .to_owned(),
        );
    }
    if has_unknown {
        lines.push(format!(
            "Replace each \"{UNKNOWN}\". Once a meter's values are imported, this command suggests its direction."
        ));
    }
    lines
}

/// The direction that a meter's values have shown. A meter that is listed twice may have had two.
fn seen<'a>(unstated: &'a [UnstatedDirection], member: &Member, meter: &Meter) -> &'a str {
    let own = unstated
        .iter()
        .filter(|one| one.member == member.id && one.meter == meter.id);
    let mut all = Vec::from_iter(own.map(|one| one.seen.as_deref()));
    all.dedup();
    match all[..] {
        [Some(direction)] => direction,
        _ => UNKNOWN,
    }
}

/// `None` if the node can't compute the next month to bill, as before the first `apply`.
async fn ask_node(
    session: &Session,
    deployment: &Deployment,
    unbilled: u64,
) -> Option<Vec<UnstatedDirection>> {
    let terms = &deployment.operation.terms;
    let month = terms.calendar.month(unbilled.max(terms.start));
    let request = Completeness::new(deployment.ids.community(), month);
    // The node holds each request until it is done, or for two seconds.
    loop {
        if let Some(checked) = session.fetch(0, &request).await.ok()?.result {
            return Some(checked.completeness.unstated_direction);
        }
    }
}
